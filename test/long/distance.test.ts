/**
 * Slow is not broken: three servers at three providers and a node in an office, over long links that lose packets. Each machine
 * holds a lock without a TTL, which ends for good if its node is down for a moment.
 */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, beforeEach, expect, onTestFailed, onTestFinished, test } from "vitest";
import { ApiClient, type FabricStatus } from "../../api/index.ts";
import { waitFor } from "../lab/command.ts";
import { DistantLab, sites } from "../lab/distant-lab.ts";
import type { Host } from "../lab/host.ts";
import { openProduction, type ProductionCluster } from "../lab/production-fabric.ts";

let lab: DistantLab;
let cluster: ProductionCluster;
let node: Host;
const sessions = new Map<Host, string>();
const serviceAddress = "192.0.2.100";

function ask<Reply>({ runDir }: Host, method: "GET" | "PUT", path: string, body?: unknown): Promise<Reply> {
  const options = { token: cluster.fabric.adminToken };
  return new ApiClient({ kind: "unix", path: join(runDir, "api.sock") }, options).json(
    method,
    `/v1/${path}`,
    body,
  );
}

beforeAll(async () => {
  lab = new DistantLab({ roundTripMs: 0 });
  const hosts = { s1: sites.hosting, s2: sites.hosting2, s3: sites.hosting3, n1: sites.office };
  cluster = await openProduction({ lab, hosts });
  node = cluster.host("n1");
  for (const host of cluster.hosts) {
    await cluster.registered(host, { Name: `at-${host.name}`, Address: serviceAddress, Port: 80 });
    const { ID } = await ask<{ ID: string }>(host, "PUT", "session/create", {});
    await ask(host, "PUT", `kv/locks/${host.name}?acquire=${ID}`, 1);
    sessions.set(host, ID);
  }
}, 300_000);
afterAll(() => cluster?.dispose());
beforeEach(() => onTestFailed(() => void process.stderr.write(cluster.fabric.logs())));

/** Returns a function that lists the lookups of the host's service at another host that have failed since. */
async function lookUp(host: Host, from: Host): Promise<() => string> {
  const name = `at-${host.name}.service.consul`;
  await cluster.resolves(name, [serviceAddress], [from]);
  const script = join(import.meta.dirname, "../lab/lookup-stream.ts");
  const stream = from.start([process.execPath, script, name, serviceAddress, "127.0.0.1"]);
  onTestFinished(() => stream.killHard());
  await waitFor("the first lookup", () => stream.stdout || undefined);
  return () => stream.stdout.replaceAll(".", "");
}

/** Each host writes one key after the other. Returns the errors. */
async function write(hosts: readonly Host[], writes: number): Promise<string[]> {
  const errors: string[] = [];
  const writeAll = async (host: Host) => {
    for (let at = 0; at < writes; at++)
      await ask(host, "PUT", `kv/${host.name}/${at}`, Date.now()).catch((error) => errors.push(`${error}`));
  };
  await Promise.all(hosts.map(writeAll));
  return errors;
}

async function expectLocksOf(hosts: readonly Host[]): Promise<void> {
  for (const host of hosts) {
    const read = () => ask<{ Session?: string }[]>(node, "GET", `kv/locks/${host.name}`);
    const [lock] = await waitFor(`the lock of ${host.name}`, read, 60_000);
    expect(lock?.Session, `the lock of ${host.name}`).toBe(sessions.get(host));
  }
}

test("at 250 ms, a write waits for a link that drops everything for more than a second", async () => {
  lab.setDistance({ roundTripMs: 250 });
  // Gives all machines the time to measure the new distance.
  await write(cluster.hosts, 16);
  lab.cut(sites.office);
  const writing = write([node], 1);
  await sleep(1100);
  lab.heal();
  expect(await writing).toEqual([]);
}, 120_000);

test("at 250 ms, the status of the fabric is complete on every machine", async () => {
  for (const host of cluster.hosts) {
    const { unobserved } = await ask<FabricStatus>(host, "GET", "heddle/status/fabric");
    // These hosts have no WireGuard, so their paths are still new while they fall back to VXLAN.
    expect(unobserved.filter(({ subject }) => !subject.endsWith(" paths"))).toEqual([]);
  }
}, 120_000);

test("with 250 ms and 5 % loss, writes succeed, and no node loses a name or a lock", async () => {
  const faults = [await lookUp(node, cluster.host("s2")), await lookUp(cluster.host("s3"), node)];
  lab.setDistance({ roundTripMs: 250, lossPercent: 5 });
  const errors = await write(cluster.hosts, 25);
  // Random loss can hold up a connection for any time. That costs each machine its current write, but no series of them.
  expect(errors.length, errors.join("\n")).toBeLessThanOrEqual(cluster.hosts.length);
  await expectLocksOf(cluster.hosts);
  expect(faults.map((read) => read())).toEqual(["", ""]);
}, 240_000);

test("at 100 ms, fifty simultaneous joins at three servers succeed, and the token counts each once", async () => {
  lab.setDistance({ roundTripMs: 100 });
  const s1 = cluster.host("s1");
  const ask = (...args: readonly string[]) => cluster.fabric.ask(s1, "token", ...args);
  const { id, token } = ask("create", "--ephemeral", "--uses", "60") as { id: string; token: string };
  const servers = ["s1", "s2", "s3"].map((name) => `${cluster.host(name).publicAddress}:8502`);
  const script = [process.execPath, join(import.meta.dirname, "../lab/many-joins.ts")];
  const joins = await node.runAsync([...script, join(node.dataDir, "many"), token, "50", ...servers], {
    timeoutMs: 150_000,
  });
  expect(joins.status, joins.stderr).toBe(0);
  expect(ask("ls")).toContainEqual(expect.objectContaining({ id, usesLeft: 10 }));
}, 180_000);

test("at 100 ms, the others write again and keep their names and locks when the leader's site is cut off", async () => {
  lab.setDistance({ roundTripMs: 100 });
  const address = await waitFor(
    "a leader",
    async () => (await ask<string>(node, "GET", "status/leader")) || undefined,
  );
  const leader = cluster.hosts.find((host) => address.startsWith(`${host.address}:`)) as Host;
  const others = cluster.hosts.filter((host) => host !== leader);
  const follower = others[0] as Host;
  const faults = [await lookUp(node, follower), await lookUp(follower, node)];
  lab.cut(lab.siteOf(leader));
  for (const host of others)
    await waitFor(`a write on ${host.name}`, () => ask(host, "PUT", "kv/after", host.name), 60_000);
  // The nodes of the lost server are judged together, so its own node shows when the others have passed.
  const lostLock = async () => (await ask<{ Session?: string }[]>(node, "GET", `kv/locks/${leader.name}`))[0];
  await waitFor(
    "the end of the lost site's lock",
    async () => !(await lostLock())?.Session || undefined,
    90_000,
  );
  await expectLocksOf(others);
  expect(faults.map((read) => read())).toEqual(["", ""]);
}, 300_000);
