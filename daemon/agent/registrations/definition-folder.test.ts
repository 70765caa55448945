/** The definition files of a folder, as an operator adds, edits, breaks and deletes them. */
import { mkdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { MemoryStore } from "../../../store/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { testDirectory } from "../../../test/fixtures/directory.ts";
import type { Log } from "../../process/log.ts";
import { definitionPollMs } from "./definition-folder.ts";
import { openRegistrations } from "./registrations.ts";

/** A folder, and an agent that can be restarted with the same journal. */
function host() {
  const root = testDirectory();
  const servicesDir = join(root, "services");
  const store = new MemoryStore();
  const clock = new ManualClock();
  const logged = [] as string[];
  const keep = (fields: object, message: string) => void logged.push(`${message} ${JSON.stringify(fields)}`);
  const log: Log = { debug: keep, info: keep, warn: keep, error: keep };
  const start = async (enableScripts = false, enableLocalScripts = false) => {
    const ask = () => Promise.reject(new Error("no server"));
    const opened = await openRegistrations({
      node: "n1",
      store,
      clock,
      enableScripts,
      enableLocalScripts,
      servicesDir,
      ask,
      log,
    });
    onTestFinished(() => opened.close());
    const ids = () => [...opened.state.services().map(({ id }) => id)].toSorted();
    return { ...opened, ids, checks: () => opened.state.checks().map(({ record }) => record.id) };
  };
  return {
    start,
    logged,
    servicesDir,
    write: (name: string, text: string) => {
      mkdirSync(servicesDir, { recursive: true });
      writeFileSync(join(servicesDir, name), text);
    },
    remove: (name: string) => rmSync(join(servicesDir, name)),
    /** Waits until the agent has noticed the change: it polls the folder twice. */
    noticed: (condition: () => boolean) =>
      vi.waitFor(async () => {
        await clock.advance(definitionPollMs);
        expect(condition(), logged.join("\n")).toBe(true);
      }),
  };
}

const web = (more = "") => `{"service": {"name": "web", "port": 80, "check": {"ttl": "10s"}${more}}}`;

test("a file brings a service, changes it, and takes it along when it goes", async () => {
  const { start, write, remove, noticed } = host();
  const { state, ids, checks, components } = await start();
  expect(components()).toEqual([]);
  write("web.json", web());
  await noticed(() => ids().length === 1);
  expect([ids(), checks()]).toEqual([["web"], ["service:web"]]);
  expect(components()).toMatchObject([{ name: "definitions", state: "ok" }]);
  write("web.json", web(', "tags": ["v2"]'));
  await noticed(() => state.service("web")?.tags[0] === "v2");
  remove("web.json");
  await noticed(() => ids().length === 0);
  expect(checks()).toEqual([]);
});

test("a service that gets another ID in its file keeps the ID of its check", async () => {
  const { start, write, noticed } = host();
  const file = (id: string) =>
    JSON.stringify({ service: { id, name: "web", check: { id: "up", ttl: "10s" } } });
  write("web.json", file("old"));
  const { state, ids } = await start();
  write("web.json", file("renamed"));
  await noticed(() => ids().join() === "renamed");
  expect(state.check("up")?.record.serviceId).toBe("renamed");
});

test("a broken file is reported, and its services stay", async () => {
  const { start, write, remove, noticed, logged } = host();
  write("web.json", web());
  write("db.hcl", 'service { name = "db" }');
  const { backend, ids, components } = await start();
  expect(ids()).toEqual(["db", "web"]);
  write("web.json", '{"service": {\n"name": "web", "port": "80"}}');
  await noticed(() => components()[0]?.state === "degraded");
  expect(components()[0]?.summary).toMatch(/web\.json, line 2: port must be a number/);
  expect(logged.filter((line) => line.includes("port must be a number"))).toHaveLength(1);
  await expect(backend.reload?.()).rejects.toThrow("web.json, line 2");
  remove("db.hcl");
  await noticed(() => ids().length === 1);
  expect(ids()).toEqual(["web"]);
});

test("a file that was deleted or added while the agent was stopped is noticed at its start", async () => {
  const { start, write, remove } = host();
  write("web.json", web());
  write("broken.json", '{"service": {"name": "kept"}}');
  const first = await start();
  await first.backend.registerService({ name: "by-http" }, { replaceChecks: false });
  await first.close();
  remove("web.json");
  write("broken.json", "{");
  write("db.json", '{"service": {"name": "db"}}');
  expect((await start()).ids()).toEqual(["by-http", "db", "kept"]);
});

test("a file and another program never replace each other's registration", async () => {
  const { start, write, noticed } = host();
  const { backend, ids, state, components } = await start();
  await backend.registerService({ name: "web", port: 1 }, { replaceChecks: false });
  write("web.json", web());
  await noticed(() => components()[0]?.state === "degraded");
  expect(components()[0]?.summary).toContain(
    'service "web" is taken: another program of this node registered it',
  );
  expect(state.service("web")?.port).toBe(1);
  await backend.deregisterService("web");
  await noticed(() => ids().length === 1);
  expect(state.service("web")?.port).toBe(80);
  expect(components()).toMatchObject([{ state: "ok" }]);

  const inFile = expect.objectContaining({ code: "DAEMON_DEFINED_IN_FILE" });
  const options = { replaceChecks: false };
  const check = { id: "service:web", probe: { kind: "none" } } as const;
  await expect(backend.registerService({ name: "web" }, options)).rejects.toEqual(inFile);
  await expect(backend.registerService({ name: "b", checks: [check] }, options)).rejects.toEqual(inFile);
  await expect(backend.registerCheck(check, "")).rejects.toEqual(inFile);
  await expect(backend.deregisterService("web")).rejects.toEqual(inFile);
  await expect(backend.deregisterCheck("service:web")).rejects.toEqual(inFile);
  await backend.setCheck("service:web", "passing", "");
  await backend.registerCheck({ id: "another", probe: { kind: "none" } }, "web");
});

test("the first of two files with the same ID has it; checks may name a service of another file", async () => {
  const { start, write } = host();
  write("10.json", '{"check": {"id": "up", "name": "up", "ttl": "1m", "service_id": "web"}}');
  write("20.json", '{"service": {"name": "web", "port": 20}}');
  write("30.json", '{"services": [{"name": "web", "port": 30}, {"id": "web2", "name": "web"}]}');
  const { state, ids, components } = await start();
  expect([ids(), state.service("web")?.port]).toEqual([["web", "web2"], 20]);
  expect(state.check("up")?.record).toMatchObject({ serviceId: "web", serviceName: "web" });
  expect(components()[0]?.summary).toMatch(
    /30\.json, line 1: service "web" is taken: .*20\.json also defines it/,
  );
});

test("what the node refuses is reported with its line, and applies when the cause is gone", async () => {
  const { start, write, noticed } = host();
  const text = (check: string) => `service {\n name = "web"\n check { ${check} interval = "10s" }\n}`;
  write("web.hcl", text('args = ["true"]'));
  const first = await start();
  expect(first.ids()).toEqual([]);
  expect(first.components()[0]?.summary).toMatch(/web\.hcl, line 1: .*--enable-local-scripts/);
  write("web.hcl", text('tcp = "127.0.0.1:1"'));
  await noticed(() => first.ids().length === 1);
  write("web.hcl", text('args = ["true"]'));
  await noticed(() => first.components()[0]?.state === "degraded");
  expect(first.state.check("service:web")?.record.type).toBe("tcp");
  await first.close();
  const { state } = await start(true);
  expect(state.check("service:web")?.record.type).toBe("script");
});

test("settings of a Consul agent are named once, and do not keep a removed service", async () => {
  const { start, write, noticed, logged } = host();
  const settings = 'datacenter = "dc1"\nacl { tokens { agent = "secret" } }\n';
  write("consul.hcl", `${settings}service { name = "web" }`);
  const { ids, components } = await start();
  expect([ids(), components()]).toMatchObject([["web"], [{ state: "ok" }]]);
  write("consul.hcl", settings);
  await noticed(() => ids().length === 0);
  expect(logged.filter((line) => line.includes('["datacenter","acl"]'))).toHaveLength(1);
  expect(logged.join()).not.toContain("secret");
});

test("files behind a link that is swapped, as in a ConfigMap, are followed", async () => {
  const { start, write, noticed, servicesDir } = host();
  const at = (name: string) => join(servicesDir, name);
  const publish = (name: string) => {
    mkdirSync(at(`..${name}`), { recursive: true });
    write(`..${name}/app.hcl`, `service { name = "${name}" }`);
    symlinkSync(`..${name}`, at("..new"));
    renameSync(at("..new"), at("..data"));
  };
  publish("one");
  symlinkSync("..data/app.hcl", at("app.hcl"));
  const { ids } = await start();
  expect(ids()).toEqual(["one"]);
  publish("two");
  await noticed(() => ids().join() === "two");
});

test("a file cannot define an internal record", async () => {
  const { start, write } = host();
  write("member.json", '{"service": {"name": "0123456789abcdef.policy-peers"}}');
  write("marked.json", '{"service": {"name": "web", "meta": {"heddle-source": "docker:engine"}}}');
  const { ids, components } = await start();
  expect(ids()).toEqual([]);
  expect(JSON.stringify(components())).toContain("is reserved");
});

test("a sidecar and a name without DNS are warnings, and the services keep their checks", async () => {
  const { start, write, logged } = host();
  write("web.json", web(', "connect": {"sidecar_service": {}}'));
  write("db.hcl", 'service { name = "my.db" }');
  const { backend, ids, checks, components } = await start();
  await backend.reload?.();
  expect([ids(), checks()]).toEqual([["my.db", "web"], ["service:web"]]);
  const warnings = [
    expect.stringMatching(/db\.hcl: .* has no DNS name/),
    expect.stringMatching(/web\.json: .* without its sidecar/),
  ];
  expect(components()).toMatchObject([{ state: "ok", details: { warnings } }]);
  expect(logged.filter((line) => /DNS name|sidecar/.test(line))).toEqual(warnings);
});

test("a file that takes the node beyond its limit is refused as a whole, and its services stay", async () => {
  const { start, write } = host();
  write("a.json", web());
  write("b.hcl", 'service { name = "kept" }');
  const { backend, ids } = await start();
  write("b.hcl", Array.from({ length: 4096 }, (_, at) => `service { name = "s${at}" }\n`).join(""));
  write("c.hcl", 'service { name = "later" }');
  await expect(backend.reload?.()).rejects.toThrow(/b\.hcl, line 4096: the node would exceed servicesMax/);
  expect(ids()).toEqual(["kept", "later", "web"]);
});

test("a check with a value that cannot be sent is critical and reported, and its service is registered", async () => {
  const { start, write, noticed } = host();
  const withMethod = (method: string) =>
    JSON.stringify({
      service: { name: "web", check: { http: "http://127.0.0.1:1/", method, interval: "1h" } },
    });
  write("web.json", withMethod("G T"));
  const { state, ids, components } = await start();
  expect(ids()).toEqual(["web"]);
  const cause = expect.stringContaining('its method "G T" is not valid');
  expect(state.check("service:web")?.record).toMatchObject({ status: "critical", output: cause });
  expect(components()).toMatchObject([{ name: "definitions", summary: cause }]);
  write("web.json", withMethod("HEAD"));
  await noticed(() => components()[0]?.state === "ok");
  write("web.json", withMethod("G T"));
  await noticed(() => components()[0]?.state !== "ok");
  expect(state.check("service:web")?.definition.probe).toMatchObject({ method: "HEAD" });
});

const program = { probe: { kind: "script", args: ["/bin/true"], intervalMs: 1000 } } as const;
const programFile = '{"service": {"name": "db", "check": {"args": ["/bin/true"], "interval": "1s"}}}';

test("with local scripts, a file may run a program, and a client may not", async () => {
  const { start, write } = host();
  write("db.json", programFile);
  const { backend, state, checks } = await start(false, true);
  expect(state.check("service:db")?.record.output).toBe("");
  const refusal = { code: "HEALTH_SCRIPTS_DISABLED" };
  // The name of a file's check gives no right.
  const service = { name: "web", checks: [{ ...program, name: "service:db" }] };
  await expect(backend.registerService(service, { replaceChecks: false })).rejects.toMatchObject(refusal);
  await expect(backend.registerCheck({ ...program, name: "more" }, "db")).rejects.toMatchObject(refusal);
  await expect(backend.registerCheck({ ...program, name: "service:db" }, "db")).rejects.toThrow("db.json");
  expect(checks()).toEqual(["service:db"]);
});

test("with local scripts, a restart resumes the programs of files, and not those that clients have stored", async () => {
  const { start, write } = host();
  write("db.json", programFile);
  const first = await start(true);
  await first.backend.registerCheck({ ...program, name: "planted" }, "db");
  await first.close();
  const { state } = await start(false, true);
  expect(state.check("service:db")?.record.output).toBe("");
  expect(state.check("planted")?.record.output).toContain("disabled outside of definition files");
});

test("a file with enable_tag_override causes no warning", async () => {
  const { start, write } = host();
  write("web.json", web(', "enable_tag_override": true'));
  expect((await start()).components()[0]?.summary ?? "").not.toMatch(/web\.json/);
});
