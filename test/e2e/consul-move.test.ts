/** One server and one client agent of a real Consul move to Heddle, back, and there again. The tests follow each other. */
import { randomUUID } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Background, waitFor } from "../lab/command.ts";
import { ConsulSite, consulProgram } from "../lab/consul-site.ts";
import type { Host } from "../lab/host.ts";
import { startAgent } from "../lab/start.ts";

const patiently = { timeout: 30_000 };
const appToken = randomUUID();
const raftToken = randomUUID();
const lockFlags = "18446744073709551615";
let site: ConsulSite;
let s1: Host;
let c1: Host;
/** The token with which `web` is registered. It is revoked after the switch. */
let firstOfWeb: { AccessorID: string; SecretID: string };
let holder: Background;
let queryId: string;

const raw = async (host: Host, key: string) => (await site.http(host, `GET /v1/kv/${key}?raw`)).text;
const heartbeat = (id: string) => site.ask(c1, `PUT /v1/agent/check/pass/${id}`);
const lock = (host: Host, ...words: string[]) =>
  host.start([consulProgram(), "lock", "-shell=false", ...words]);
const holderOf = async (key: string) => (await site.ask(s1, `GET /v1/kv/${key}`))[0].Session;
const register = (Name: string, Port: number, token: string = site.tokens.management) =>
  site.ask(
    c1,
    "PUT /v1/agent/service/register",
    {
      Name,
      Port,
      Check: { CheckID: Name, Name, TTL: "10m", Status: "passing" },
    },
    { token },
  );

beforeAll(async () => {
  site = await ConsulSite.open({
    hosts: ["s1", "c1.lan"],
    consul: ({ name }) => ({
      client_addr: "0.0.0.0",
      ...(name === "c1.lan" && { addresses: { dns: "127.0.0.2 127.0.0.1" } }),
    }),
  });
  [s1, c1] = [site.host("s1"), site.host("c1.lan")];
  const ofFile = {
    service: { name: "filed", port: 1, check: { ttl: "10m" }, token: site.tokens.management },
  };
  writeFileSync(join(site.configDir(c1), "filed.json"), JSON.stringify(ofFile));
  await site.ask(c1, "PUT /v1/agent/reload");
  await heartbeat("service:filed");
  firstOfWeb = await site.ask(s1, "PUT /v1/acl/token", { ServiceIdentities: [{ ServiceName: "web" }] });
  await register("web", 80, firstOfWeb.SecretID);
  const probe = { TCP: `${s1.address}:8300`, Interval: "1h", Status: "passing" };
  await site.ask(c1, "PUT /v1/agent/service/register", { Name: "probed", Port: 2, Check: probe });
  await site.ask(s1, "PUT /v1/acl/policy", { Name: "app", Rules: 'key_prefix "app/" { policy = "write" }' });
  await site.ask(s1, "PUT /v1/acl/role", { Name: "apps", Policies: [{ Name: "app" }] });
  await site.ask(s1, "PUT /v1/acl/token", {
    SecretID: appToken,
    Roles: [{ Name: "apps" }],
    ExpirationTTL: "1h",
  });
  await site.ask(s1, "PUT /v1/acl/policy", { Name: "raft", Rules: 'operator = "write"' });
  await site.ask(s1, "PUT /v1/acl/token", { SecretID: raftToken, Policies: [{ Name: "raft" }] });
  await site.ask(s1, `PUT /v1/kv/app/color?flags=${lockFlags}`, "blue");
  await site.ask(s1, "PUT /v1/kv/app/old", "1");
  await site.ask(s1, "PUT /v1/catalog/register", {
    Node: "rds",
    Address: "192.0.2.7",
    Service: { Service: "db", Port: 5432 },
    Check: {
      Name: "up",
      Status: "passing",
      ServiceID: "db",
      Definition: { TCP: "192.0.2.7:5432", Interval: "5s" },
    },
  });
  queryId = (
    await site.ask(s1, "POST /v1/query", { Name: "front", Service: { Service: "web" }, DNS: { TTL: "1m" } })
  ).ID;
  // That is the default of Go's library, with which one failed query loses the lock.
  holder = lock(c1, "-monitor-retry=0", "jobs", "sleep", "900");
  await waitFor("the lock", () => holderOf("jobs/.lock"));
  await site.startHeddle();
});
afterAll(() => site?.dispose());

test("Heddle takes Consul's datacenter, names and metadata, and leaves it its clients", async () => {
  expect(await site.answering(c1)).toBe("Consul");
  expect(site.row(c1)).toMatchObject({ state: "ok", summary: expect.stringContaining("import --dry-run") });
  const nodes = await site.fabric.api(s1).json("GET", "/v1/catalog/nodes");
  expect(nodes).toContainEqual(
    expect.objectContaining({
      Node: "c1.lan",
      Datacenter: "east",
      Meta: expect.objectContaining({ rack: "rack of c1.lan" }),
    }),
  );
  const spare = await site.http(s1, "GET /v1/status/leader", {
    origin: `http://${c1.address}:18500`,
    curl: ["-m", "1"],
  });
  expect(spare.status).toBe(0);
});

test("nobody gets a first token from Heddle", async () => {
  const asked = { origin: "http://127.0.0.1:18500", token: "" };
  expect(await site.http(c1, "PUT /v1/acl/bootstrap", asked)).toMatchObject({
    status: 403,
    text: expect.stringContaining("no longer allowed"),
  });
});

test("a dry run lists the differences, and changes nothing", async () => {
  const { stdout, status } = await site.tryMove("import --dry-run");
  expect({ stdout, status }).toMatchObject({ status: 0 });
  expect(stdout).toContain("create key: app/color, app/old, jobs/.lock");
  expect(stdout).toContain("before the finish, stop it and keep it from starting");
  expect(stdout).toContain("create service: c1.lan/probed, c1.lan/web");
  expect(await site.fabric.api(s1).kvKeys()).toEqual([]);
});

test("a repeated import follows Consul's changes, and Heddle's copy takes no write", async () => {
  await site.move("import");
  await site.ask(s1, "DELETE /v1/kv/app/old");
  const { differences, obstacles, losses } = await site.move("import");
  const changed = differences.filter(({ counts }) => counts.create + counts.change + counts.delete > 0);
  expect({ changed, obstacles, losses }).toMatchObject({
    changed: [{ kind: "key", delete: ["app/old"] }],
    obstacles: [],
    losses: [],
  });
  await expect(site.fabric.api(s1).kvPut("app/color", "red")).rejects.toThrow("Consul is the authority");
});

test("a change in Heddle before the switch cannot take effect with it", async () => {
  const heddle = (host: Host, ...words: string[]) => host.runAsync(host.heddle(...words));
  expect(await heddle(c1, "service", "maintenance", "web", "--enable")).toMatchObject({ status: 0 });
  const checks = async () => Object.keys(await site.fabric.api(c1).json("GET", "/v1/agent/checks"));
  await expect.poll(checks, patiently).not.toContain("_service_maintenance:web");

  await heddle(c1, "service", "register", "--name", "unseen");
  expect((await site.tryMove("switch --accept service-mesh")).stderr).toMatch(
    /service unseen is not in Consul, and would appear.*--accept further-services/,
  );
  await heddle(c1, "service", "deregister", "unseen");

  const declare = (members: object) =>
    site.fabric.api(s1).json("POST", "/v1/heddle/apply", { declaration: { set: "shop", ...members } });
  await declare({ keys: { "shop/color": "blue" } });
  expect((await site.tryMove("switch")).stderr).toContain("set shop declares keys");
  await declare({});
});

test("an aborted switch leaves no host redirected, and Consul answers all names until then", async () => {
  await register("late", 81);
  const curl = `curl -so /dev/null --interface 127.85.0.1 -X PUT -H X-Consul-Token:${site.tokens.management}`;
  const stray = s1.start([...curl.split(" "), "http://127.0.0.1:8500/v1/kv/stray?flags=[1-100000]"]);
  const switching = site.tryMove("switch");
  await waitFor("the redirect", () => site.isRedirected(c1));
  expect(site.dig(c1, "web.service.heddle")).not.toContain(c1.address);
  expect(site.dig(c1, "late.service.consul")).toEqual([c1.address]);
  expect((await switching).stderr).toContain("key stray changed while all hosts held their requests");
  await stray.killHard();
  await site.ask(s1, "DELETE /v1/kv/stray");
  expect(site.hosts.filter((host) => site.isRedirected(host))).toEqual([]);
  expect(holder.running).toBe(true);
});

test("another machine asks each host too, and a closed port is no difference", async () => {
  const nft = (host: Host, rule: string) => host.run(["nft", `add table ip afar { chain in { ${rule} }; }`]);
  const dryRun = async () => JSON.parse((await site.tryMove("switch --dry-run --json")).stdout);
  // The comparison must not wait for an import of this token.
  await site.ask(s1, "PUT /v1/acl/token", {});
  const program = `http.createServer((_, r) => r.end("[{}]".replace("{}", JSON.stringify({ ModifyIndex: +process.argv[1] })))).listen(8400);
    const dns = dgram.createSocket("udp4", (query, from) => dns.send(query.fill(0x81, 2, 3), from.port, from.address)).bind(8400)`;
  const [{ ModifyIndex }] = await site.ask(s1, "GET /v1/kv/app/color");
  const other = s1.start([process.execPath, "-e", program, String(ModifyIndex)]);
  await waitFor("the other program", () =>
    site.ask(s1, "GET /", undefined, { origin: "http://127.0.0.1:8400" }),
  );
  nft(
    s1,
    "type nat hook prerouting priority -100; tcp dport 8500 redirect to :8400; udp dport 8600 redirect to :8400;",
  );
  const { obstacles } = await dryRun();
  for (const text of [
    "no answer for s1.node.consul",
    "no answer for web.service.consul",
    "an answer for /v1/kv/app/color without a token",
    "an answer for /v1/agent/self without a token",
  ])
    expect(obstacles).toContainEqual(expect.stringContaining(`on s1: other machines get ${text}`));
  s1.run(["nft", "delete table ip afar"]);
  await other.killHard();

  const closes = (ports: string) =>
    `type filter hook input priority 0; ip saddr != 127.0.0.0/8 meta l4proto { tcp, udp } th dport { ${ports} } drop;`;
  nft(s1, closes("8500, 8600"));
  nft(c1, closes("18500, 18600"));
  expect(await dryRun()).toMatchObject({ obstacles: [], losses: [] });
  for (const host of site.hosts) host.run(["nft", "delete table ip afar"]);
});

test("a way to Consul that the redirect misses stops the switch", async () => {
  expect(await site.move("import")).toMatchObject({ obstacles: [] });
  const { obstacles, losses, notes } = await site.move("switch --dry-run");
  expect({ obstacles, losses, notes }).toEqual({
    obstacles: [],
    losses: [],
    notes: [expect.stringContaining("systemd")],
  });
  const program = `net.createServer((s) => stream.pipeline(s, net.connect({ port: 8500, host: "127.0.0.1", localAddress: "127.85.0.1" }), s, () => {})).listen(8400)`;
  const proxy = c1.start([process.execPath, "-e", program]);
  const rule = "type nat hook prerouting priority -100; tcp dport 8500 redirect to :8400;";
  c1.run(["nft", `add table ip past { chain in { ${rule} }; }`]);
  await waitFor("the proxy", () =>
    site.ask(s1, "GET /v1/status/peers", undefined, { origin: `http://${c1.address}:8500` }),
  );
  expect((await site.tryMove("switch")).stderr).toContain(
    "on c1.lan: other machines reach Consul at port 8500",
  );
  c1.run(["nft", "delete table ip past"]);
  await proxy.killHard();
});

test("the switch keeps keys, tokens, names, sessions and locks", async () => {
  const session = await holderOf("jobs/.lock");
  const delayed = (await site.ask(s1, "PUT /v1/session/create", { LockDelay: "60s" })).ID;
  await site.ask(s1, `PUT /v1/kv/delayed?acquire=${delayed}`);
  await site.ask(s1, `PUT /v1/session/destroy/${delayed}`);
  expect(await site.move("switch")).toMatchObject({ stage: "switched" });
  expect([await site.answering(s1), await site.answering(c1)]).toEqual(["Heddle", "Heddle"]);
  const remote = await site.http(s1, "GET /v1/kv/app/color", {
    token: appToken,
    origin: `http://${c1.address}:8500`,
  });
  expect(remote.text).toContain(`"Flags":${lockFlags}`);
  expect((await site.http(c1, "GET /v1/kv/jobs/.lock", { token: appToken })).status).toBe(403);
  for (const name of [
    "c1.lan.node",
    "web.service",
    "filed.service",
    "probed.service",
    "front.query",
    `${queryId}.query`,
  ])
    expect(site.dig(s1, `${name}.consul`), name).toEqual([c1.address]);
  expect(site.dig(c1, "db.service.heddle")).toEqual(["192.0.2.7"]);
  expect(await holderOf("jobs/.lock")).toBe(session);
  expect(await lock(s1, "-timeout", "1s", "jobs", "true").ended).not.toBe(0);
  expect(await site.ask(c1, `PUT /v1/kv/delayed?acquire=${session}`)).toBe(false);
  expect(holder.running).toBe(true);
});

test("a client on another machine has the default token, as in Consul", async () => {
  const origin = `http://${c1.address}:8500`;
  expect(await site.ask(s1, "GET /v1/catalog/service/web", undefined, { token: "", origin })).toHaveLength(1);
});

test("a token for Consul's operator routes keeps these, and needs a new policy for the networks", async () => {
  const as = (request: string) => site.http(c1, request, { token: raftToken });
  const refused = { status: 403, text: expect.stringContaining("add a new policy") };
  const { ID, Rules } = await site.ask(s1, "GET /v1/acl/policy/name/raft");
  await site.ask(s1, `PUT /v1/acl/policy/${ID}`, { Name: "raft", Rules, Description: "edited" });
  for (const path of ["autopilot/configuration", "raft/configuration"])
    expect(await as(`GET /v1/operator/${path}`)).toMatchObject({ status: 200 });
  for (const request of ["GET /v1/heddle/networks", "DELETE /v1/heddle/networks/default"])
    expect(await as(request)).toMatchObject(refused);

  await site.ask(s1, "PUT /v1/acl/policy", { Name: "networks", Rules });
  const { AccessorID } = await site.ask(s1, "GET /v1/acl/token/self", undefined, { token: raftToken });
  await site.ask(s1, `PUT /v1/acl/token/${AccessorID}`, { Policies: [{ ID }, { Name: "networks" }] });
  await expect.poll(() => as("GET /v1/heddle/networks"), patiently).toMatchObject({ status: 200 });
});

test("no client reaches the outdated Consul, whatever happens to the redirect", async () => {
  expect((await site.tryMove("finish")).stderr).toContain("Consul has no systemd unit");
  // The way back must not count this as a restore.
  expect(await site.http(s1, "PUT /v1/snapshot", { token: "", body: "x" })).toMatchObject({ status: 403 });
  const purge = await c1.runAsync(c1.heddle("down", "--purge", "--yes", "--data-dir", c1.dataDir));
  expect(purge.stderr).toContain("MOVE_REFUSED");
  c1.run(["nft", "delete", "table", "inet", "heddle_consul"]);
  await expect.poll(() => site.answering(c1), patiently).toBe("Heddle");
});

test("the status reports a write that has reached Consul past the agents", async () => {
  await site.ask(s1, "PUT /v1/kv/stray", "1", { curl: ["--interface", "127.85.0.1"] });
  await expect.poll(() => site.row(s1, "outdated consul")?.summary, patiently).toContain("written stray");
});

test("the way back brings all that was written, and no lock gets a second holder", async () => {
  const session = await holderOf("jobs/.lock");
  const newToken = (await site.ask(s1, "PUT /v1/acl/token", { Policies: [{ Name: "app" }] })).SecretID;
  await site.ask(c1, "PUT /v1/kv/app/color", "green", { token: newToken });
  await site.ask(c1, "PUT /v1/agent/service/deregister/late");
  await register("later", 82);
  await site.ask(c1, "PUT /v1/agent/service/maintenance/probed?enable=true&reason=test");
  const later = (await site.ask(c1, "PUT /v1/session/create", { TTL: "30s" })).ID;
  await site.ask(c1, `PUT /v1/kv/later?acquire=${later}`, "mine");
  const slotHolder = lock(c1, "-n", "2", "pool", "sleep", "900");
  const slots = async () => Object.keys(JSON.parse((await raw(s1, "pool/.lock")) || "{}").Holders ?? {});
  const slot = await waitFor("the semaphore", async () => (await slots())[0]);
  slotHolder.kill("SIGKILL");
  await site.ask(s1, `DELETE /v1/acl/token/${firstOfWeb.AccessorID}`);
  const ended = (await site.ask(c1, "PUT /v1/session/create", { Behavior: "delete", LockDelay: "60s" })).ID;
  await site.ask(c1, `PUT /v1/kv/deleted?acquire=${ended}`, "1");
  await site.ask(c1, `PUT /v1/session/destroy/${ended}`);
  expect(await site.move("switch --back")).toMatchObject({ stage: "beside", losses: [] });
  expect(site.hosts.filter((host) => site.isRedirected(host))).toEqual([]);
  expect(await site.answering(c1)).toBe("Consul");
  expect(await site.http(c1, "GET /v1/kv/app/color?raw", { token: newToken })).toEqual({
    status: 200,
    text: "green",
  });
  expect(Object.keys(await site.ask(c1, "GET /v1/agent/services"))).toEqual([
    "filed",
    "later",
    "probed",
    "web",
  ]);
  await expect.poll(() => site.dig(s1, "later.service.consul"), patiently).toEqual([c1.address]);
  expect(site.dig(s1, "probed.service.consul")).toEqual([]);
  expect(await holderOf("jobs/.lock")).toBe(session);
  expect([await raw(s1, "later"), await raw(s1, "stray")]).toEqual(["mine", ""]);
  expect(await site.ask(s1, `PUT /v1/kv/later?acquire=${session}`)).toBe(false);
  expect([await site.ask(s1, `PUT /v1/kv/deleted?acquire=${session}`), await raw(s1, "deleted")]).toEqual([
    false,
    "",
  ]);
  await site.ask(c1, "PUT /v1/agent/check/fail/web");
  await expect.poll(() => site.dig(s1, "web.service.consul"), patiently).toEqual([]);
  expect(await slots()).toEqual([await holderOf(`pool/${slot}`)]);
  expect(holder.running).toBe(true);
});

test("after the finish Heddle has Consul's ports, also when it restarts", async () => {
  await site.move("switch");
  await site.stopConsul();
  expect(await site.move("finish")).toMatchObject({ stage: "finished" });
  expect(await site.move("finish")).toMatchObject({ stage: "finished" });
  expect(holder.running).toBe(true);
  expect(site.isRedirected(c1)).toBe(false);
  expect(await raw(c1, "app/color")).toBe("green");
  await site.heddle(c1).stop();
  await site.restartHeddle(c1);
  expect(c1.run(["nft", "list", "tables"])).not.toContain("heddle_consul");
  expect(await raw(c1, "app/color")).toBe("green");
  await expect.poll(() => site.dig(c1, "later.service.consul"), patiently).toEqual([c1.address]);
  const digAt = (address: string) =>
    c1.tryRun(["dig", "+short", "+tries=1", `@${address}`, "-p", "8600", "later.service.consul"]).stdout;
  expect(digAt("127.0.0.2")).toBe(`${c1.address}\n`);
  expect(digAt(c1.address)).toContain("refused");
});

test("a host that joins later resolves the same names without a token, and opens nothing by HTTP", async () => {
  const later = site.lab.addHost("later", 1);
  const { token } = await site.fabric.api(s1).createToken({});
  await startAgent(later, { servers: [s1], token, options: ["--no-docker"] });
  await expect.poll(() => site.dig(later, "later.service.consul"), patiently).toEqual([c1.address]);
  expect((await site.http(later, "GET /v1/catalog/services", { token: "" })).text).toBe("{}");
});
