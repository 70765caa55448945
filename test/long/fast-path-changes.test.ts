/**
 * Flows that the fast path has cached meet a change, and get the verdict of the normal path. A flow counts as cached when
 * its datagrams are answered although the hosts' firewalls do not see them.
 *
 * A refusal is shown by a witness: a later datagram on the same path arrives, and the refused one has not.
 *
 * The same flows show what other programs on the hosts see of cached packets.
 */
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import type { Family } from "../../base/addr/index.ts";
import { attachCounter, attachXdpCounter, datagramEnd } from "../compare/packet-counter.ts";
import { allApplied } from "../lab/barrier.ts";
import { waitFor } from "../lab/command.ts";
import type { Container } from "../lab/container.ts";
import { type Datagram, Datagrams } from "../lab/datagrams.ts";
import { countUncached } from "../lab/fast-path.ts";
import type { Host } from "../lab/host.ts";
import { Sniffer } from "../lab/sniffer.ts";
import { addressesOf, TestCluster } from "../lab/test-cluster.ts";

interface Member extends Readonly<Record<Family, string>> {
  readonly host: Host;
  readonly network: string;
  readonly container: Container;
  readonly netns: string;
}

const backends = ["vxlan", "direct", "bgp"] as const;
const port = 9000;
const witnessPort = 9001;
/** A longer datagram than the recorded one would take the normal path. */
const bytes = 16;
const burst = 100;
const turnsMax = 10;

const datagrams = new Datagrams();
let cluster: TestCluster;
let h1: Host;
let h2: Host;
let beside: Host;
let uncached: () => number;
let lastSourcePort = 20_000;

beforeAll(async () => {
  cluster = await TestCluster.open({ hosts: { h1: 1, h2: 1 }, agent: () => ["--no-docker", "--fast-path"] });
  h1 = cluster.host("h1");
  h2 = cluster.host("h2");
  beside = cluster.lab.addHost("beside", 1);
  uncached = countUncached(cluster.hosts, port);
  cluster.fabric.ask(h1, "bgp", "peer", "add", "mesh", "--mesh");
  for (const [index, backend] of backends.entries()) {
    const pools = [`10.10${index}.0.0/16`, `fd00:10${index}::/64`];
    cluster.fabric.ask(h1, "network", "create", backend, "--pool", ...pools, "--backend", backend);
    const friends = { from: [{ podSelector: { matchLabels: { app: "friend" } } }] };
    const ingress = [friends, { ports: [{ protocol: "UDP", port: witnessPort }] }];
    cluster.fabric.applyPolicy("db", { podSelector: { matchLabels: { app: "db" } }, ingress }, backend);
    const closed = { podSelector: { matchLabels: { app: "closed" } }, ingress: ingress.slice(1) };
    cluster.fabric.applyPolicy("closed", closed, backend);
  }
});

afterAll(async () => {
  datagrams.close();
  // BIRD outlives the agents.
  for (const host of cluster?.hosts ?? [])
    await host.runAsync(host.heddle("down", "--purge", "--yes", "--data-dir", host.dataDir));
  await cluster?.dispose();
});

async function attach(host: Host, network: string, args: string): Promise<Member> {
  const container = cluster.container(host);
  const runtime = cluster.cniWith(host, { type: "heddle", network });
  const [ipv4 = "", ipv6 = ""] = addressesOf(await runtime.add({ ...container.attachment, args }));
  for (const each of [port, witnessPort]) datagrams.listen(container, each);
  return { host, network, container, netns: container.netns, 4: ipv4, 6: ipv6 };
}

/** Gives the addresses of a container to a new one with this label. */
async function replace(old: Member, label: string): Promise<Member> {
  await cluster.cniWith(old.host, { type: "heddle", network: old.network }).del(old.container.attachment);
  return attach(old.host, old.network, `app=${label};IP=${old[4]},${old[6]}`);
}

const flowTo = (from: Member, to: string): Datagram => ({
  from,
  to,
  port,
  bytes,
  sourcePort: ++lastSourcePort,
});

/** Sends until an answer comes. Returns the namespace that has answered. */
async function exchange(datagram: Datagram): Promise<string | undefined> {
  using sender = datagrams.sender(datagram);
  await waitFor(`an answer from ${datagram.to}`, async () => {
    sender.send();
    // Linux delivers within the system call, so a few turns of the event loop bring the answer.
    for (let turn = 0; turn < turnsMax && !sender.isAnswered(); turn++) await new Promise(setImmediate);
    return sender.isAnswered();
  });
  return sender.arrival()?.netns;
}

/** One missing step would count a whole burst. So afterwards, each flow has its steps on all hosts and in both directions. */
function cached(...flows: readonly Datagram[]): Promise<boolean> {
  return waitFor("the flows to be cached", async () => {
    const before = uncached();
    for (let count = 0; count < burst; count++) await Promise.all(flows.map(exchange));
    return uncached() - before < burst;
  });
}

async function expectRefused(datagram: Datagram, witness: Datagram = datagram): Promise<void> {
  using sender = datagrams.sender(datagram);
  sender.send();
  await exchange({ ...witness, port: witnessPort, sourcePort: 0 });
  expect(sender.arrival()).toBeUndefined();
}

/** Resolves when the host's agent has deleted the flow from conntrack, and has finished that step. */
async function untracked(host: Host, { to, sourcePort }: Datagram): Promise<void> {
  const list = ["conntrack", "-L", "-p", "udp", "--sport", `${sourcePort}`];
  await waitFor(`the end of the flow to ${to}`, () => host.run(list) === "");
  await cluster.leases(host);
}

test("a neighbouring machine cannot use the addresses and ports of a flow that is cached for the tunnel", async () => {
  const client = await attach(h1, "vxlan", "app=friend");
  const server = await attach(h2, "vxlan", "app=db");
  const flow = flowTo(client, server[4]);
  beside.run(["ip", "route", "add", server[4], "via", h2.address]);
  await cached(flow);
  await expectRefused({ ...flow, from: beside, source: client[4] }, flow);
});

describe("other programs, beside a flow that is cached for the tunnel:", () => {
  let flow: Datagram;
  let containerLink: string;
  beforeAll(async () => {
    const client = await attach(h1, "vxlan", "app=friend");
    flow = { ...flowTo(client, (await attach(h2, "vxlan", "app=db"))[4]), end: datagramEnd };
    containerLink = /dev (\S+)/.exec(h1.run(["ip", "route", "get", client[4]]))?.[1] ?? "";
  });

  const row = () => cluster.fabric.component(h1, "fast path");
  const countersOf = (link: string) =>
    JSON.parse(h1.run(["ip", "-s", "-j", "link", "show", link]))[0].stats64;

  /** Returns by how much each counter grows during one burst of the flow. */
  async function growthOf(...counters: readonly (() => number)[]): Promise<number[]> {
    const before = counters.map((read) => read());
    for (let count = 0; count < burst; count++) await exchange(flow);
    return counters.map((read, index) => read() - (before[index] ?? 0));
  }

  const few = expect.toSatisfy((count: number) => count < burst / 2, "less than half of the burst");
  const all = expect.toSatisfy((count: number) => count >= burst, "the whole burst");

  test("tcpdump and the counters miss its packets only on heddle0, and the outer checksum is 0", async () => {
    // The offsets of the checksum, and of the inner destination port.
    const outer = `udp port 4789 and (udp[6:2] = 0 or udp[52:2] = ${witnessPort})`;
    const sniffers: Sniffer[] = [];
    onTestFinished(async () => void (await Promise.all(sniffers.map((each) => each.stop()))));
    await cached(flow);
    for (const link of [containerLink, "heddle0", "eth0"])
      sniffers.push(await Sniffer.start(h1.netns, link, link === "eth0" ? outer : "udp", "-s128"));
    const counted = await growthOf(
      () => countersOf(containerLink).rx.packets,
      () => countersOf("heddle0").tx.packets,
      () => countersOf("eth0").tx.packets,
    );
    expect(counted).toEqual([all, few, all]);
    await exchange({ ...flow, port: witnessPort, sourcePort: 0 });
    for (const sniffer of sniffers) await sniffer.seen(`${flow.to}.${witnessPort}:`);
    const [inside, onDevice, outside = 0] = sniffers.map(
      ({ lines }) => lines.filter((line) => line.includes(`${flow.to}.${port}:`)).length,
    );
    // A datagram that renews the step passes heddle0, and may have a checksum.
    expect([inside, onDevice, outside + (onDevice ?? 0)]).toEqual([all, few, all]);
  });

  test.each(["eth0", "heddle0"])("an XDP program on %s sees every packet", async (link) => {
    await cached(flow);
    // Linux does not announce this kind of attachment.
    using counter = attachXdpCounter(h1, link);
    if (link === "heddle0") await expect.poll(() => row()?.summary).toContain("a BPF program on heddle0");
    await cached(flow);
    expect(await growthOf(counter.packets, uncached)).toEqual([all, few]);
  });

  test.each([
    ["eth0", "ingress", "last"],
    ["heddle0", "egress", "first"],
  ] as const)(
    "a tcx program on %s at %s, attached as the %s, soon sees every packet",
    async (link, hook, position) => {
      await expect.poll(() => row()?.details?.["aside"]).toEqual([]);
      const counter = attachCounter(h1, { link, hook, position });
      onTestFinished(() => counter.close());
      const seen = () => Number.parseInt(counter.read(), 10);
      await cached(flow);
      await expect.poll(() => growthOf(seen, uncached)).toEqual([all, few]);
    },
  );

  test("a rule of iptables keeps all packets out, until it has gone or the operator calls it harmless", async () => {
    const rule = (verb: string) => h1.run(`iptables ${verb} FORWARD -m length --length 9 -j DROP`.split(" "));
    const summary =
      "not active; all packets take the normal path, because the cache does not know the match length in the chain FORWARD of the table ip filter";
    await cached(flow);
    rule("-A");
    await expect.poll(row).toMatchObject({ state: "ok", summary });
    // Both directions on this host.
    expect((await growthOf(uncached))[0]).toBeGreaterThanOrEqual(2 * burst);
    const { body } = await cluster.http(h1, "GET", "/v1/agent/metrics?format=prometheus");
    expect(body).toMatch(/^heddle_fast_path_active 0$/m);
    const { stdout } = h1.tryRun(h1.heddle("doctor", "--data-dir", h1.dataDir));
    const [, name = ""] = /fast-path-harmless:\s+\[(filter\/FORWARD\/\w+)\]/.exec(stdout) ?? [];
    expect(name, stdout).not.toBe("");
    rule("-D");
    await cached(flow);

    rule("-A");
    onTestFinished(() => void rule("-D"));
    await cluster.fabric.agent(h1).stop();
    await cluster.fabric.startAgent(h1, "--no-docker", "--fast-path", "--fast-path-harmless", name);
    await cached(flow);
    expect(row()?.details).toMatchObject({ active: true, aside: [] });
  });
});

describe.each(backends)("in a network with the backend %s, a cached flow", (network) => {
  async function openFlows() {
    const client = await attach(h1, network, "app=friend");
    const server = await attach(h2, network, "app=db");
    const flows = [flowTo(client, server[4]), flowTo(client, server[6])] as const;
    await cached(...flows);
    return { client, server, flows };
  }

  test("admits no other container that forges its addresses and ports", async () => {
    const forgers = [await attach(h1, network, "app=friend"), await attach(h2, network, "app=friend")];
    const { client, server, flows } = await openFlows();
    for (const from of forgers)
      for (const family of [4, 6] as const) {
        const flow = flows[family === 4 ? 0 : 1];
        await cached(flow);
        await expectRefused({ ...flow, from, source: client[family] }, flowTo(from, server[family]));
      }
  });

  test("does not admit the next container with its client's address", async () => {
    const { client, flows } = await openFlows();
    const heir = await replace(client, "other");
    for (const flow of flows) await untracked(h2, flow);
    for (const flow of flows) await expectRefused({ ...flow, from: heir });
  });

  test("does not reach the next container with its server's address", async () => {
    const { server, flows } = await openFlows();
    await replace(server, "closed");
    for (const flow of flows) await expectRefused(flow);
  });

  test("leaves a removed instance of a service at once", async () => {
    const client = await attach(h1, network, "app=friend");
    const first = await attach(h2, network, "app=db");
    const second = await attach(h2, network, "app=db");
    const register = (member: Member) => {
      const instance = { ID: member[4], Address: member[4], Port: port };
      return cluster.registered(h2, { ...instance, Name: network, Meta: { "heddle-virtual": "true" } });
    };
    await register(first);
    const address = await cluster.serviceAddress(h1, network);
    const flow = flowTo(client, address);
    await exchange(flow);
    await register(second);
    await allApplied(h1);
    expect(h1.run(["nft", "list table inet heddle_services"])).toContain(second[4]);
    await cached(flow);
    expect(await exchange(flow)).toBe(first.netns);

    await cluster.http(h2, "PUT", `/v1/agent/service/deregister/${first[4]}`);
    await untracked(h1, flow);
    expect(await exchange(flow)).toBe(second.netns);
  });

  test("outlasts the isolation of its network like any open flow, until the operator deletes it", async () => {
    const client = await attach(h1, network, "app=friend");
    const server = await attach(h2, network, "app=open");
    const flow = flowTo(client, server[4]);
    await cached(flow);
    // In both directions: otherwise the answer to a cached datagram could open the deleted flow again.
    const witnesses = [{ ports: [{ protocol: "UDP", port: witnessPort }] }];
    cluster.fabric.applyPolicy(
      "isolate",
      { podSelector: {}, ingress: witnesses, egress: witnesses },
      network,
    );
    await allApplied(h2);
    // The verdict comes last, in a transaction after the chains.
    expect(h2.run(["nft", "list map inet heddle_policy ingress4"])).toContain(`${server[4]} : jump`);
    await cached(flow);
    await expectRefused(flowTo(client, server[4]));

    // The agent does not learn of this, so the flow ends with its steps.
    h2.run(["conntrack", "-D", "-p", "udp", "--sport", `${flow.sourcePort}`]);
    await waitFor("a refusal", () => expectRefused(flow).then(() => true));
  });
});
