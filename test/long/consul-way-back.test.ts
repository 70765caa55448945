/** The way back to Consul, and the end of a move, harm nothing that Heddle did not bring. Each test has a site of its own. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, expect, test } from "vitest";
import { testDirectory } from "../fixtures/directory.ts";
import { run, waitFor } from "../lab/command.ts";
import { ConsulSite, consulProgram } from "../lab/consul-site.ts";
import type { Host } from "../lab/host.ts";
import { previous, programOf } from "../lab/releases.ts";

const patiently = { timeout: 30_000, interval: 250 };
/** This source address passes the redirect. */
const inConsul = { curl: ["--interface", "127.85.0.1"] };
const manager = { Policies: [{ Name: "global-management" }] };

let site: ConsulSite;
afterEach(() => site?.dispose());

async function switched(spec: Partial<Parameters<typeof ConsulSite.open>[0]>, prepare = async () => {}) {
  site = await ConsulSite.open({ hosts: ["s1"], ...spec });
  await site.ask(site.host("s1"), "PUT /v1/kv/color", "blue");
  await site.startHeddle();
  await prepare();
  await site.move("import");
  await site.move("switch");
  return site.host("s1");
}

test("each setting that ends needs its name, and a difference between the answers stops the switch", async () => {
  const consul = () => ({
    advertise_addr_wan: "192.0.2.1",
    dns_config: { only_passing: true },
    telemetry: { prometheus_retention_time: "1m" },
  });
  site = await ConsulSite.open({ hosts: ["s1"], consul });
  const s1 = site.host("s1");
  const Check = { TTL: "1h", Status: "warning" };
  await site.ask(s1, "PUT /v1/agent/service/register", { Name: "web", Check });
  writeFileSync(join(site.configDir(s1), "more.hcl"), 'acl { tokens { agent_master = "secret" } }');
  const tokenFile = join(s1.dataDir, "../dns.token");
  writeFileSync(tokenFile, "anonymous\n");
  await site.startHeddle(() => ["--acl-dns-token-file", tokenFile]);
  const names = (await site.move("import")).losses.map(({ name }) => name);
  expect(names).toEqual([
    "AdvertiseAddrWAN",
    "DNSOnlyPassing",
    expect.stringMatching(/^Telemetry.Prometheus/),
    "recovery-token",
  ]);
  expect((await site.tryMove("switch --accept DNSOnlyPassing")).stderr).toContain(
    `--accept AdvertiseAddrWAN ${names[2]} recovery-token`,
  );

  const line = `switch --accept ${names.join(" ")}`;
  const withoutNames = "only Consul has an answer for s1.node.consul";
  expect((await site.tryMove("switch --dry-run")).stdout).toContain(withoutNames);
  expect((await site.tryMove(`${line} s1.node.consul`)).stderr).toContain(withoutNames);
  await site.heddle(s1).stop();
  await site.restartHeddle(s1);
  await site.whole();
  expect((await site.tryMove(line)).stderr).toContain("only Heddle has an answer for web.service.consul");
  expect(site.isRedirected(s1)).toBe(false);
  await site.move(`${line} web.service.consul`);
});

test("HTTPS that verifies its clients is compared with a client certificate, or is a loss", async () => {
  const folder = testDirectory();
  const cert = join(folder, "cert.pem");
  const key = join(folder, "key.pem");
  const request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=s1";
  run([...request.split(" "), "-keyout", key, "-out", cert]);
  const tls = { ca_file: cert, cert_file: cert, key_file: key, verify_incoming_https: true };
  site = await ConsulSite.open({
    hosts: ["s1"],
    acl: "off",
    consul: () => ({ ...tls, ports: { https: 8501 } }),
  });
  const s1 = site.host("s1");
  await site.startHeddle();
  await site.move("import");
  expect(await site.move("switch --dry-run")).toMatchObject({ losses: [{ name: "unproved-https" }] });
  await site.heddle(s1).stop();
  s1.environment = { CONSUL_CLIENT_CERT: cert, CONSUL_CLIENT_KEY: key };
  await site.restartHeddle(s1);
  await site.whole();
  expect(await site.move("switch --dry-run")).toMatchObject({ obstacles: [], losses: [] });
});

test("a secondary datacenter leaves the ACLs of its federation alone", async () => {
  let primary = "";
  site = await ConsulSite.open({
    hosts: ["s1", "s2"],
    consul({ name, address, environment }) {
      const own = { primary_datacenter: "west", bootstrap_expect: 1, retry_join: [] };
      primary ||= address;
      if (name === "s1") return { ...own, datacenter: "west" };
      const token = environment["CONSUL_HTTP_TOKEN"];
      const tokens = { agent: token, replication: token, default: token };
      const acl = { enabled: true, default_policy: "deny", enable_token_replication: true, tokens };
      return { ...own, acl, retry_join_wan: [primary], retry_interval_wan: "1s" };
    },
  });
  const west = site.host("s1");
  const east = site.host("s2");
  const revoked = await site.ask(west, "PUT /v1/acl/token", manager);
  await waitFor("the replication", () => site.ask(east, `GET /v1/acl/token/${revoked.AccessorID}`), 60_000);
  await site.restartHeddle(east);
  await waitFor("the import", () => site.move("import", east));
  await site.move("switch --accept wan-federation", east);
  await site.ask(west, `DELETE /v1/acl/token/${revoked.AccessorID}`);
  const created = await site.ask(west, "PUT /v1/acl/token", manager);

  expect((await site.tryMove("switch --back", east)).stderr).toContain("other datacenters share them");
  await site.move("switch --back --accept shared-acls", east);
  const write = async ({ SecretID }: { SecretID: string }) =>
    (await site.http(west, "PUT /v1/kv/a", { token: SecretID })).status;
  expect([await write(revoked), await write(created)]).toEqual([403, 200]);
});

test("after the way back, replaced services are gone, and a released lock can be taken at once", async () => {
  let job = { AccessorID: "", SecretID: "" };
  const register = (ID: string, token: string) =>
    site.ask(site.host("s1"), "PUT /v1/agent/service/register", { ID, Name: "web" }, { token });
  const s1 = await switched({}, async () => {
    job = await site.ask(site.host("s1"), "PUT /v1/acl/token", {
      ServiceIdentities: [{ ServiceName: "web" }],
    });
    await register("first", job.SecretID);
  });
  await site.ask(s1, "PUT /v1/agent/service/deregister/first");
  await site.ask(s1, `DELETE /v1/acl/token/${job.AccessorID}`);
  await register("second", site.tokens.management);
  const session = async () => (await site.ask(s1, "PUT /v1/session/create", { TTL: "1m" })).ID;
  const holder = await session();
  const other = await session();
  await site.ask(s1, `PUT /v1/kv/kept?acquire=${holder}`);
  const command = s1.start([consulProgram(), "lock", "-shell=false", "jobs", "sleep", "900"]);
  await waitFor("the lock", async () => (await site.ask(s1, "GET /v1/kv/jobs/.lock"))[0].Session);
  for (const key of ["a//b", "c%20"])
    await site.ask(s1, `PUT /v1/kv/${key}`, "1", { curl: ["--path-as-is"] });

  const { ID: lasting } = await site.ask(s1, "PUT /v1/session/create", { LockDelay: "1ms", TTL: "0s" });
  await site.ask(s1, `PUT /v1/kv/color?acquire=${lasting}`, "blue");
  expect((await site.tryMove("switch --back --accept key-names")).stderr).toContain(
    "--accept locks-without-ttl",
  );
  await site.ask(s1, `PUT /v1/kv/color?release=${lasting}`, "blue");

  const returning = site.move("switch --back --accept key-names");
  await command.ended;
  expect(await site.ask(s1, `PUT /v1/kv/kept?release=${other}`)).toBe(false);
  const { losses } = await returning;
  const acquire = async (key: string) => site.ask(s1, `PUT /v1/kv/${key}?acquire=${await session()}`);
  expect.soft([await acquire("jobs/.lock"), await acquire("kept")]).toEqual([true, false]);
  expect.soft(await site.ask(s1, "GET /v1/catalog/service/web")).toMatchObject([{ ServiceID: "second" }]);
  expect.soft(await site.ask(s1, "GET /v1/kv/?keys")).toEqual(["color", "jobs/.lock", "kept"]);
  expect(losses).toEqual([{ name: "key-names", text: expect.stringContaining('"a//b"') }]);
});

test("a snapshot from before the import does not empty Consul", async () => {
  const snapshot = (...action: readonly string[]) => {
    const s1 = site.host("s1");
    s1.run(s1.heddle("snapshot", ...action, join(s1.dataDir, "../early.snap")));
  };
  const s1 = await switched({ acl: "off" }, async () => snapshot("save", "--user-data"));
  snapshot("restore", "--yes");
  await site.ask(s1, "PUT /v1/kv/since", "1");
  expect((await site.tryMove("switch --back")).stderr).toContain("a snapshot was restored");
  expect(await site.ask(s1, "GET /v1/kv/?keys", undefined, inConsul)).toEqual(["color"]);
});

test("the services of a set return, and a token that Consul refused stays revoked", async () => {
  const s1 = await switched({});
  const apply = (members: object) =>
    site.fabric.api(s1).json("POST", "/v1/heddle/apply", { declaration: { set: "shop", ...members } });
  await apply({ services: [{ name: "db", address: "192.0.2.7", port: 5432 }] });
  const { SecretID } = await site.ask(s1, "PUT /v1/acl/token", { ...manager, ExpirationTTL: "72h" });
  const { losses } = await site.move("switch --back --dry-run");
  expect(losses).toEqual([{ name: "refused-token", text: expect.stringContaining("24 hours") }]);
  await site.move("switch --back --accept refused-token");
  expect(await site.ask(s1, "GET /v1/catalog/service/db")).toMatchObject([{ ServiceAddress: "192.0.2.7" }]);

  await apply({});
  await site.move("switch");
  expect(site.dig(s1, "db.service.consul")).toEqual(["192.0.2.7"]);
  expect(await site.http(s1, "GET /v1/kv/color", { token: SecretID })).toMatchObject({ status: 403 });
});

test("a finish that cannot ask a working Consul is refused, until its server has a new token", async () => {
  let token = { AccessorID: "", SecretID: "" };
  const setUp = async (CONSUL_HTTP_TOKEN: string) => {
    const s1 = site.host("s1");
    await site.heddle(s1).stop();
    s1.environment = { CONSUL_HTTP_TOKEN };
    await site.restartHeddle(s1);
    await site.whole();
  };
  const s1 = await switched({}, async () => {
    token = await site.ask(site.host("s1"), "PUT /v1/acl/token", manager);
    await setUp(token.SecretID);
  });
  await site.ask(s1, `DELETE /v1/acl/token/${token.AccessorID}`, undefined, inConsul);
  const refusal = async () => (await site.tryMove("finish --accept unproved-finish")).stderr;
  await expect.poll(refusal, patiently).toMatch(/cannot ask Consul.*valid CONSUL_HTTP_TOKEN/);
  await setUp(site.tokens.management);
  expect(await refusal()).toMatch(/finish the move: on s1: Consul has no systemd unit(?!.* more\))/);
});

test("a finish needs no answer from a Consul whose servers are stopped", async () => {
  const s1 = await switched({ hosts: ["s1", "c1"], acl: "off" });
  await site.stopConsul([s1]);
  const { stderr } = await site.tryMove("finish");
  expect(stderr).toMatch(/finish the move: on c1: Consul has no systemd unit(?!.* more\))/);
});

test("an upgrade ends the lasting redirect of the previous release, and no command runs on two releases", async () => {
  site = await ConsulSite.open({ hosts: ["s1", "c1"], acl: "off" });
  const s1 = site.host("s1");
  const c1 = site.host("c1");
  const program = programOf(previous);
  const earlier = (line: string) =>
    s1.runAsync([program, "consul", ...line.split(" "), "--run-dir", s1.runDir]);
  const install = async (host: Host, isPrevious = false) => {
    await site.heddle(host).stop();
    if (isPrevious) site.fabric.programs.set(host, program);
    else site.fabric.programs.delete(host);
    await site.restartHeddle(host);
    await site.whole();
  };
  const redirected = () => site.hosts.filter((host) => site.isRedirected(host)).length;
  for (const host of site.hosts) site.fabric.programs.set(host, program);
  await site.startHeddle();
  for (const line of ["import", "redirect"]) expect(await earlier(line)).toMatchObject({ status: 0 });
  expect(redirected()).toBe(2);
  await install(s1);
  await expect.poll(redirected, patiently).toBe(0);
  expect((await site.tryMove("switch")).stderr).toContain("another release runs on c1");

  await install(s1, true);
  expect(await earlier("switch")).toMatchObject({ status: 0 });
  await site.ask(c1, "PUT /v1/kv/color", "red");
  await install(c1);
  expect((await earlier("switch --back")).stderr).toContain("server runs 0.10.0");
  expect([await site.answering(c1), site.dig(c1, "c1.node.heddle")]).toEqual(["Heddle", [c1.address]]);
  await install(s1);
  await site.move("switch --back");
  expect([redirected(), (await site.http(c1, "GET /v1/kv/color?raw")).text]).toEqual([0, "red"]);
});

test("a change of Consul's settings does not block the way back", async () => {
  let rack = "first";
  const s1 = await switched({ acl: "off", consul: () => ({ node_meta: { rack } }) });
  rack = "second";
  await site.stopConsul();
  site.startConsul(s1);
  await waitFor("the way back", () => site.move("switch --back"));
  const { obstacles } = JSON.parse((await site.tryMove("switch --dry-run --json")).stdout);
  expect(obstacles).toEqual([expect.stringContaining("have changed since Heddle read them (meta)")]);
});

test("a host that a purge has given back to Consul stays there", async () => {
  const s1 = await switched({ acl: "off" });
  s1.run(s1.heddle("down", "--purge", "--yes", "--force", "--data-dir", s1.dataDir));
  const start = site.launchHeddle(s1);
  start.expectFault(/./);
  expect(await start.ended).not.toBe(0);
  expect(start.stdout + start.stderr).toContain("given this host back to Consul");
  expect(await site.answering(s1)).toBe("Consul");
});

test("a setting that Consul has lost stays off after the finish", async () => {
  let scripts = true;
  site = await ConsulSite.open({
    hosts: ["s1"],
    acl: "off",
    consul: () => ({ enable_script_checks: scripts }),
  });
  const s1 = site.host("s1");
  const restart = async () => {
    await site.heddle(s1).stop();
    await site.restartHeddle(s1);
  };
  await site.startHeddle();
  scripts = false;
  await site.stopConsul();
  site.startConsul(s1);
  await waitFor("Consul", () => site.ask(s1, "GET /v1/catalog/nodes"));
  await restart();
  await waitFor("the import", async () => (await site.move("import")).obstacles.length === 0);
  expect((await site.tryMove("finish")).stderr).toContain("first run `heddle consul switch`");
  await site.move("switch");
  await site.stopConsul();
  await site.move("finish");
  await restart();
  const body = { Name: "script", Args: ["true"], Interval: "1h" };
  expect(await site.http(s1, "PUT /v1/agent/check/register", { body })).toMatchObject({ status: 400 });
});

test("a host that starts only Consul after the switch stops the finish, and its writes are a loss", async () => {
  const s1 = await switched({ acl: "off" });
  const late = site.lab.addHost("late", 1);
  mkdirSync(site.configDir(late));
  site.startConsul(late);
  const summary = () => site.row(s1, "outdated consul")?.summary;
  await expect.poll(summary, patiently).toContain("Consul runs without Heddle on late");
  expect((await site.tryMove("finish --dry-run")).stderr).toContain("member late takes no part");
  await site.ask(late, "PUT /v1/agent/leave");
  await expect.poll(summary, patiently).toBeUndefined();

  await site.ask(s1, "PUT /v1/kv/stray", "1", inConsul);
  await expect.poll(summary, patiently).toContain("written stray");
  await site.stopConsul();
  expect((await site.tryMove("finish")).stderr).toContain("--accept later-changes");
  await site.move("finish --accept later-changes");
});
