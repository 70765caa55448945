/** `limits:` in one configuration file of a real server and agent. Requests go to the agent, which forwards them. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Background, waitFor } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";

const limits = {
  "kv-value-size": "1000KiB",
  "txn-size": "2MiB",
  "http-idle-timeout": "7s",
  "blocking-queries": "1",
  sessions: "1",
  networks: "1",
  services: "2",
  checks: "2",
  "dns-udp-size": "600",
};
const url = "http://127.0.0.1:8500/v1";
let lab: Lab;
let host: Host;
let processes: Background[] = [];

function configure(values: object): string {
  const path = join(host.dataDir, "heddle.yaml");
  const lines = Object.entries(values).map(([key, value]) => `  ${key}: ${value}\n`);
  writeFileSync(path, `docker: false\nnode: h1\nserver-http: 127.0.0.1:8501\nlimits:\n${lines.join("")}`);
  return path;
}

async function start(values: object): Promise<void> {
  const flags = ["--config", configure(values), "--data-dir", host.dataDir];
  processes = [];
  for (const role of [["server"], ["agent", "--server", `unix:${join(host.runDir, "control.sock")}`]]) {
    const started = host.start(host.heddle(...role, ...flags));
    processes.push(started);
    await waitFor("the process", () => started.stdout.includes("ENDPOINT") || !started.running || undefined);
    expect(started.running, started.stderr).toBe(true);
  }
  await waitFor("the node to join", () => curl(`${url}/catalog/nodes`).includes('"h1"') || undefined);
}

function curl(...args: readonly string[]): string {
  return host.tryRun(["curl", "-s", ...args]).stdout;
}

function put(path: string, body: string | object = ""): string {
  const file = join(host.dataDir, "body");
  writeFileSync(file, typeof body === "string" ? body : JSON.stringify(body));
  return curl("-X", "PUT", "--data-binary", `@${file}`, `${url}/${path}`);
}

const serverStatus = () =>
  curl("--unix-socket", join(host.runDir, "server.sock"), "http://localhost/v1/heddle/status");
const kib = (count: number) => "x".repeat(count * 1024);
const register = (name: string) => put("agent/service/register", { Name: name, Check: { TTL: "1h" } });

beforeAll(async () => {
  lab = new Lab();
  host = lab.addHost("h1", 1);
  await start(limits);
});
afterAll(() => lab?.dispose());

test("kv-value-size and txn-size allow more, and raise http-body-size with them", () => {
  expect(put("kv/large", kib(1000)).trim()).toBe("true");
  expect(put("kv/larger", kib(1001))).toContain("limits.kv-value-size");
  const set = (Key: string) => ({ KV: { Verb: "set", Key, Value: btoa(kib(600)) } });
  expect(put("txn", [set("a"), set("b")])).toContain('"Key":"b"');
  expect(put("txn", kib(2049))).toContain("max size: 2097152 bytes. See limits.http-body-size");
});

test("counts refuse one more entry and name their key", () => {
  expect(put("session/create", { Checks: [], NodeChecks: [] })).toContain("ID");
  expect(put("session/create", { Checks: [], NodeChecks: [] })).toContain("raise limits.sessions");
  const created = host.tryRun(host.heddle("network", "create", "second", "--pool", "10.99.0.0/16"));
  expect(created.stderr).toContain("raise limits.networks");
  expect([register("a"), register("b")]).toEqual(["", ""]);
  expect(put("agent/service/register", { Name: "c" })).toContain("raise limits.services");
  expect(put("agent/check/register", { Name: "c", TTL: "1h" })).toContain("raise limits.checks");
});

test("blocking-queries refuses a second waiting reader", async () => {
  const index = /x-consul-index: (\d+)/i.exec(curl("-i", `${url}/kv/x`))?.[1];
  // The agent would merge equal queries into one.
  const readers = ["5m", "6m"].map((wait) =>
    host.start(["curl", "-s", `${url}/kv/x?index=${index}&wait=${wait}`]),
  );
  const refused = await waitFor("a refusal", () => readers.find(({ stdout }) => stdout !== "")?.stdout);
  expect(refused).toContain("raise limits.blocking-queries");
  expect(serverStatus()).toContain("watchers-refused");
});

test("listeners announce http-idle-timeout and dns-udp-size", () => {
  expect(curl("-i", `${url}/agent/checks`)).toMatch(/keep-alive: timeout=7/i);
  expect(host.run(["dig", "@127.0.0.1", "-p", "8600", "a.service.consul"])).toContain("udp: 600");
});

test("lower limits need a restart, and keep what is stored", async () => {
  const lower = { "kv-value-size": "1KiB", services: "1", checks: "1" };
  configure(lower);
  for (const each of processes) {
    process.kill(each.pid, "SIGHUP");
    await waitFor(
      "the warning",
      () => /need a restart.*limits|limits.*need a restart/.exec(each.stderr) ?? undefined,
    );
  }
  for (const each of processes.toReversed()) await each.stop();
  await start(lower);
  expect(serverStatus()).not.toContain("watchers-refused");
  expect(curl(`${url}/kv/large?raw`)).toBe(kib(1000));
  expect([put("agent/check/pass/service:a"), put("agent/check/pass/service:b")]).toEqual(["", ""]);
  expect(curl(`${url}/agent/checks`).match(/passing/g)).toHaveLength(2);
  expect(register("a")).toBe("");
  expect(register("c")).toContain("raise limits.");
});

test("the blocking queries of one token leave another token its watches, and the status names it", async () => {
  const index = /x-consul-index: (\d+)/i.exec(curl("-i", `${url}/kv/x`))?.[1];
  const script = `for (let n = 0; n < 1100; n++)
    require("node:http").get("${url}/kv/job/" + n + "?index=${index}&token=job", (r) => console.log(r.statusCode));`;
  const job = host.start([process.execPath, "-e", script]);
  const refused = () => job.stdout.match(/429/g)?.length ?? 0;
  await waitFor("the refusals", () => refused() >= 1100 - 1024 || undefined);
  const watch = host.start(["curl", "-s", `${url}/kv/other?raw&index=${index}&token=other`]);
  await waitFor("a displaced query", () => refused() > 1100 - 1024 || undefined);
  expect(put("kv/other?token=job", "changed").trim()).toBe("true");
  expect(await waitFor("the watch", () => watch.stdout || undefined)).toBe("changed");
  expect(host.tryRun(host.heddle("status")).stdout).toMatch(
    /clients +degraded +the token with SHA-256 \w{8}… exceeds its share of forwarded requests/,
  );
  await job.stop();
});
