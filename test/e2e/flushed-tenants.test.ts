/** Tenants stay apart while `nft flush ruleset` has removed Heddle's tables and no agent runs. Both nodes have the fast path. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { allApplied } from "../lab/barrier.ts";
import { waitFor } from "../lab/command.ts";
import type { Container } from "../lab/container.ts";
import { fastPathAttached } from "../lab/fast-path.ts";
import { GuardedFabric } from "../lab/guarded-fabric.ts";
import type { Host } from "../lab/host.ts";
import { addressesOf, TestCluster } from "../lab/test-cluster.ts";

interface Workload {
  readonly container: Container;
  readonly addresses: readonly string[];
}
type Sender = Pick<Host, "runAsync"> | Container;

let cluster: TestCluster;
let h1: Host, h2: Host;
let job: Workload, frames: Workload;
/** On h1 and on h2. */
let own: Workload[], foreign: Workload[];

const ask = (...args: readonly string[]) => cluster.fabric.ask(h1, ...args);
const rules = () => h1.run(["sh", "-c", "ip -4 rule; ip -6 rule"]).match(/^7264:.*/gm) ?? [];

async function attach(host: Host, network: string): Promise<Workload> {
  const container = cluster.container(host);
  const plugin = { ...cluster.cni(host).list.plugins[0], type: "heddle", network };
  return { container, addresses: addressesOf(await cluster.cniWith(host, plugin).add(container.attachment)) };
}

async function pings(from: Sender, address: string, ...options: readonly string[]): Promise<boolean> {
  return (await from.runAsync(["ping", "-c1", "-W1", ...options, address])).status === 0;
}

async function talks(from: Sender, all: readonly Workload[]): Promise<void> {
  for (const address of all.flatMap(({ addresses }) => addresses))
    await waitFor(`an answer of ${address}`, () => pings(from, address));
}

/** Returns the number of pings that arrive at the other tenant, whether or not a reply finds its way. */
async function arrivals({ container }: Workload, sources: readonly string[] = []): Promise<number> {
  const count = () =>
    foreign
      .flatMap((each) => each.container.run(["nft", "list table inet seen"]).match(/(?<=packets )\d+/g) ?? [])
      .reduce((sum, packets) => sum + Number(packets), 0);
  const before = count();
  const sent = foreign.flatMap(({ addresses }) =>
    addresses.map((ip, family) => pings(container, ip, ...(sources[family] ? ["-I", sources[family]] : []))),
  );
  await Promise.all(sent);
  return count() - before;
}

beforeAll(async () => {
  const spec = { hosts: { h1: 1, h2: 1 }, agent: () => ["--no-docker", "--fast-path"] };
  cluster = await TestCluster.openWith(spec, (first) => new GuardedFabric(first));
  [h1, h2] = cluster.hosts as [Host, Host];
  h1.run(["sysctl", "-qw", "net.ipv4.conf.all.rp_filter=2"]);
  const pools = (number: number) => ["--pool", `10.${100 + number}.0.0/16`, `fd10:${number}::/64`];
  for (const [i, tenant] of ["physics", "genomics"].entries()) ask("tenant", "add", tenant, ...pools(i));
  ask("network", "create", "physics-lan", "--tenant", "physics", "--backend", "bridge", ...pools(2));
  await cluster.settled();
  job = await attach(h1, "physics");
  frames = await attach(h1, "physics-lan");
  own = [await attach(h1, "physics"), await attach(h2, "physics")];
  foreign = [await attach(h1, "genomics"), await attach(h2, "genomics")];
  const counting = "icmp type echo-request counter; icmpv6 type echo-request counter";
  for (const { container } of foreign)
    container.run([
      "nft",
      `table inet seen { chain in { type filter hook input priority 0; ${counting}; }; }`,
    ]);
  await fastPathAttached(h1);
  await allApplied(h1);
}, 400_000);
afterAll(() => cluster?.dispose());

test("with its table, the node still records the refused connections, and needs no repair", async () => {
  await talks(job.container, own);
  const refused = () =>
    (ask("flows", "--dropped") as { refusals: { rule: string; packets: number }[] }).refusals.find(
      ({ rule }) => rule === "tenant",
    )?.packets;
  expect(await arrivals(job)).toBe(0);
  await expect.poll(refused, { interval: 500, timeout: 20_000 }).toBe(4);
  expect(cluster.fabric.component(h1, "overlay")?.state).toBe("ok");
});

test("after a flush, a tenant reaches its own network and no other tenant, and the nodes reach both", async () => {
  for (const host of [h1, h2]) {
    await cluster.fabric.agent(host).killHard();
    host.run(["nft", "flush ruleset"]);
  }
  await talks(job.container, own);
  for (const host of [h1, h2]) await talks(host, [...own, ...foreign]);
  const forged = ["10.101.200.9", "fd10:1::ffff:9"];
  for (const ip of forged)
    job.container.run(["ip", "address", "add", ip, "dev", "eth0", ...(ip.includes(":") ? ["nodad"] : [])]);
  expect(await arrivals(job, job.addresses)).toBe(0);
  expect(await arrivals(job, forged)).toBe(0);
  expect(await arrivals(frames)).toBe(0);
});

test("without the rules the packets would arrive; a starting agent restores them, and a purge leaves nothing", async () => {
  const before = rules().toSorted();
  // The receiver's rules drop the packets of a tunnel too, through its reverse path filter.
  for (const host of [h1, h2])
    host.run(["sh", "-c", "ip -4 rule flush priority 7264; ip -6 rule flush priority 7264"]);
  expect(await arrivals(job, job.addresses)).toBe(4);
  await cluster.startAgent(h1);
  await expect.poll(() => rules().toSorted(), { timeout: 30_000 }).toEqual(before);
  await cluster.fabric.agent(h1).stop();
  h1.run(h1.heddle("down", "--purge", "--force", "--yes", "--data-dir", h1.dataDir));
  expect(rules()).toEqual([]);
  expect(h1.run(["sh", "-c", "ip -4 route show table all; ip -6 route show table all"])).not.toContain(
    "proto 72",
  );
});
