/** A fabric with ACLs and an agent grows from one server to three while clients use it. The tests are steps, in order. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { afterAll, beforeAll, expect, onTestFailed, test } from "vitest";
import { ApiClient } from "../../api/index.ts";
import { etcdMetrics } from "../fixtures/metric-names.ts";
import { Background, ready, waitFor } from "../lab/command.ts";
import { EtcdCluster } from "../lab/etcd-cluster.ts";
import { GrownFabric } from "../lab/grown-fabric.ts";
import { heddleCommand } from "../lab/heddle.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";

const lab = new Lab();
const [s1, s2, s3, node, spare] = ["s1", "s2", "s3", "node", "spare"].map((name) => lab.addHost(name, 1)) as [
  Host,
  Host,
  Host,
  Host,
  Host,
];
const fabric = new GrownFabric("server");
const first = ["--server", `${s1.address}:8502`];
let admin: string;
let agent: ApiClient;
let session: string;
let asker: Background;

/**
 * Asks the agent's DNS server every 10 ms, and prints a dot per right answer, in the order of the queries. Each query has a
 * new resolver, because Node's shortens its timeout to 250 ms after a few quick answers.
 */
const askForever = `
  let printed;
  setInterval(() => {
    const resolver = new (require("node:dns/promises").Resolver)({ timeout: 2000, tries: 1 });
    resolver.setServers(["127.0.0.1:8600"]);
    const asking = resolver.resolve4("web.service.consul").then(String, String);
    printed = Promise.all([asking, printed]).then(([answer]) => process.stdout.write(answer === "192.0.2.7" ? "." : answer));
  }, 10);`;

/** A lost query holds up the output until its timeout, so further output shows that the earlier queries have ended. */
async function expectAllAnswered(): Promise<void> {
  const { length } = asker.stdout;
  await waitFor("further answers", () => asker.stdout.length > length + 10);
  expect(asker.stdout).toMatch(/^\.+$/);
}

async function row(host: Host, name: string) {
  return (await fabric.api(host, admin).status()).components.find((each) => each.name === name);
}

/** Returns the error of a server that must not start. */
async function refusal(host: Host, ...options: readonly string[]): Promise<string> {
  const process = fabric.launch(host, ...options);
  expect(await process.ended).not.toBe(0);
  return process.stdout + process.stderr;
}

/** Writes through the agent until `work` has ended. Returns the longest time between two acknowledged writes. */
async function whileWriting(work: () => Promise<void>, mayFail: boolean): Promise<number> {
  let isDone = false;
  let longestMs = 0;
  const write = async () => {
    for (let round = 0, sinceMs = performance.now(), isWritten = false; !(isDone && isWritten); round++) {
      const writing = agent.kvPut("round", `${round}`);
      isWritten = await (mayFail ? writing.catch(() => false) : writing);
      longestMs = Math.max(longestMs, performance.now() - sinceMs);
      if (isWritten) sinceMs = performance.now();
      else if (longestMs > 20_000) return;
      await setTimeout(20);
    }
  };
  await Promise.all([write(), work().finally(() => (isDone = true))]);
  return longestMs;
}

beforeAll(async () => {
  await fabric.start(s1, "--acl", "deny");
  ({ SecretID: admin } = await fabric.api(s1).json<{ SecretID: string }>("PUT", "/v1/acl/bootstrap"));
  const anonymous = { TemplatedPolicies: [{ TemplateName: "builtin/dns" }] };
  await fabric.api(s1, admin).json("PUT", "/v1/acl/token/00000000-0000-0000-0000-000000000002", anonymous);
  const { token } = await fabric.api(s1).createToken({});
  const own = ["--node", "node", "--no-docker", "--data-dir", node.dataDir, "--json"];
  await ready(node.start(node.heddle("agent", ...first, "--join-token", token, ...own)));
  agent = new ApiClient({ kind: "unix", path: join(node.runDir, "api.sock") }, { token: admin });
  await agent.send(
    "PUT",
    "/v1/agent/service/register",
    JSON.stringify({ Name: "web", Address: "192.0.2.7" }),
  );
  await waitFor("the service", async () => (await agent.json<unknown[]>("GET", "/v1/health/service/web"))[0]);
});

afterAll(async () => {
  await fabric.dispose();
  await lab.dispose();
});

test("a refused server changes nothing on either side, and spends no token", async () => {
  const joining = await fabric.joinOptions(s1);
  const { token: ofNode } = await fabric.api(s1).createToken({});
  const disguised = ofNode.replace("heddle1", "heddle1-server");
  expect(await refusal(s2, ...first, "--join-token", ofNode)).toContain("heddle token create --role server");
  expect(await refusal(s2, ...first, "--join-token", disguised)).toContain("the token is unknown");
  expect(await refusal(s2, ...joining, "--acl", "allow")).toContain("the fabric has --acl deny");
  expect(await refusal(s2, ...joining, "--grpc", "127.0.0.1:8502")).toContain("cannot reach each other");
  expect(readdirSync(s2.dataDir)).toEqual([]);

  await (await fabric.start(spare)).stop();
  const store = readFileSync(join(spare.dataDir, "store.sqlite"));
  expect(await refusal(spare, ...joining)).toContain("is the store of another fabric; move that file away");
  expect(readFileSync(join(spare.dataDir, "store.sqlite")).equals(store)).toBe(true);

  expect(existsSync(join(s1.dataDir, "etcd"))).toBe(false);
  expect(await fabric.api(s1).tokens()).toMatchObject([{ usesLeft: 1 }, { role: "server", usesLeft: 1 }]);
});

test("a server with the operator's etcd creates no token for a server", async () => {
  const etcd = await EtcdCluster.start({ size: 1 });
  const runDir = join(lab.directory, "own-etcd");
  const places = ["--run-dir", runDir, "--data-dir", runDir, "--json"];
  const own = new Background(heddleCommand("server", "--store", `etcd:${etcd.urls}`, ...places));
  try {
    await ready(own);
    const client = new ApiClient({ kind: "unix", path: join(runDir, "server.sock") });
    await expect(client.createToken({ role: "server" })).rejects.toThrow("with the same --store");
  } finally {
    await own.stop();
    await etcd.dispose();
  }
});

test("two further servers join, and clients lose no write, no answer and no lock", async () => {
  onTestFailed(() => void process.stderr.write(fabric.logs()));
  ({ ID: session } = await agent.json<{ ID: string }>("PUT", "/v1/session/create", { TTL: "1h" }));
  expect(await agent.json("PUT", `/v1/kv/lock?acquire=${session}`, "held")).toBe(true);
  const lock = await agent.json("GET", "/v1/kv/lock");
  const second = await fabric.joinOptions(s1);
  const third = await fabric.joinOptions(s1);
  asker = node.start([process.execPath, "-e", askForever]);

  const longestMs = await whileWriting(async () => {
    // The second server is killed while the first one moves its store, and the same command continues.
    const killed = fabric.launch(s2, ...second);
    await waitFor("the first member", () => existsSync(join(s1.dataDir, "etcd")) || undefined);
    await killed.killHard();
    await Promise.all([fabric.start(s2, ...second), fabric.start(s3, ...third)]);
    const whole = { summary: expect.stringMatching(/3 of 3 servers, 3 of 3 etcd members/) };
    await expect.poll(() => row(s1, "redundancy"), { timeout: 30_000 }).toMatchObject(whole);
  }, false);

  expect(longestMs).toBeLessThan(5000);
  await expectAllAnswered();
  expect(await fabric.api(s3, admin).json("GET", "/v1/kv/lock")).toEqual(lock);
  expect(await refusal(spare, ...second, "--data-dir", join(spare.dataDir, "new"))).toContain("used up");
}, 90_000);

test("a server with a member has the metrics of etcd", async () => {
  const read = async () =>
    String((await fabric.api(s1, admin).exchange("GET", "/v1/agent/metrics?format=prometheus")).body);
  await expect.poll(read, { timeout: 10_000 }).toMatch(/^heddle_etcd_losses_survived 1$/m);
  expect((await read()).match(/^heddle_etcd_\w+/gm)?.toSorted()).toEqual(etcdMetrics());
});

test("a restart needs no token, keeps the ACLs of the fabric, and leaves etcd running", async () => {
  const pid = fabric.etcdPid(s2);
  await fabric.process(s2).stop();
  await fabric.start(s2);
  expect(fabric.etcdPid(s2)).toBe(pid);
  const put = ["curl", "-s", "-X", "PUT", "-d", "1", "http://127.0.0.1:8510/v1/kv/open"];
  expect(s2.run(put)).toContain("Permission denied");
});

test("after the loss of the first server and its etcd, writes work within 5 s", async () => {
  onTestFailed(() => void process.stderr.write(fabric.logs()));
  const longestMs = await whileWriting(async () => {
    await fabric.kill(s1);
    await waitFor("a write", async () => (await agent.kvPut("after", "1")) || undefined);
  }, true);
  expect(longestMs).toBeLessThan(5000);
  await expectAllAnswered();
  expect(await agent.json("GET", "/v1/kv/lock")).toMatchObject([{ Session: session }]);

  await fabric.start(s1, "--acl", "deny");
  expect(String(await fabric.api(s1, admin).kvGet("after"))).toBe("1");
}, 60_000);

test("a first server that is killed during its move continues, and the waiting server joins", async () => {
  const joiner = lab.addHost("joiner", 1);
  const killed = await fabric.start(spare);
  await fabric.api(spare).kvPut("before", "1");
  const joining = fabric.launch(joiner, ...(await fabric.joinOptions(spare)));
  await waitFor("the copy", () => killed.stderr.includes("copied") || undefined);
  await killed.killHard();
  await fabric.start(spare);
  await ready(joining);
  expect(String(await fabric.api(joiner).kvGet("before"))).toBe("1");

  // A purge keeps the data of every member.
  const purge = (host: Host) =>
    host.runAsync(host.heddle("down", "--purge", "--yes", "--data-dir", host.dataDir));
  await Promise.all([purge(joiner), purge(spare)]);
  expect([joiner, spare].map((host) => fabric.etcdPid(host))).toEqual([undefined, undefined]);
  expect([joiner, spare].map(({ dataDir }) => existsSync(join(dataDir, "etcd")))).toEqual([true, true]);
}, 60_000);
