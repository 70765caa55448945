import { afterEach, describe, expect, test } from "vitest";
import { type Ip, ipAdd, parseIp, parseMac, parseVni } from "../../base/addr/index.ts";
import type { Kernel, Link, OutgoingPacket } from "../../kernel/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import type { FabricSelf } from "../desired.ts";
import { type DirectCandidate, PathProber } from "./path-prober.ts";
import { ProbeBudget } from "./probe-budget.ts";

const link = { mtu: 1500, up: true, detail: { kind: "other", type: "device" } } as const;
const links: readonly Link[] = [
  { ...link, index: 2, name: "eth0" },
  { ...link, index: 3, name: "heddle0" },
];

interface Node {
  readonly prober: PathProber;
  changes: number;
}

/** Runs no timer while it is paused, like a process that is busy or stopped. */
class StalledClock extends ManualClock {
  #skippedMs = 0;

  override monotonicMs(): number {
    return super.monotonicMs() + this.#skippedMs;
  }

  standStill(forMs: number): void {
    this.#skippedMs += forMs;
  }
}

/** Nodes on one link. `passes` is the network's filter: it sees what is sent outside of the tunnel. */
class Segment {
  readonly clock = new StalledClock();
  passes: (packet: OutgoingPacket) => boolean = () => true;
  sent = 0;
  /** The nodes that see traffic, with the other end, such as `1 n2`. */
  readonly wanted = new Set<string>();
  readonly #sockets = new Map<string, (source: Ip, payload: Uint8Array) => void>();
  readonly #nodes = new Map<number, Node>();

  /** `n1` has 192.0.2.1 and the fabric address 10.1.1.0. */
  node(n: number, others: readonly number[]): Node {
    const kernel: Pick<Kernel, "openPacketPort"> = {
      openPacketPort: (at, receive) => {
        const key = `${n} ${at.link} ${at.ip}`;
        this.#sockets.set(key, receive);
        return { send: (packet) => this.#carry(at.link, packet), close: () => this.#sockets.delete(key) };
      },
    };
    const node: Node = {
      prober: new PathProber({
        budget: new ProbeBudget(this.clock),
        kernel,
        clock: this.clock,
        demand: { isWanted: (name) => this.wanted.has(`${n} ${name}`) },
        onChange: () => node.changes++,
      }),
      changes: 0,
    };
    this.#nodes.set(n, node);
    node.prober.follow(
      selfOf(n),
      others.map((other) => candidate(n, other)),
      links,
    );
    return node;
  }

  #carry(over: string, packet: OutgoingPacket): void {
    this.sent++;
    if (over === "eth0" && !this.passes(packet)) return;
    const n = packet.nextHop.split(".").at(-1);
    this.#sockets.get(`${n} ${over} ${packet.destination}`)?.(packet.source, packet.payload);
  }

  stop(): void {
    for (const { prober } of this.#nodes.values()) prober.stop();
  }
}

function selfOf(n: number): FabricSelf {
  return {
    name: `n${n}`,
    underlay: [parseIp(`192.0.2.${n}`)],
    vtepMac: parseMac(`02:00:00:00:00:0${n % 10}`),
    vni: parseVni(7272),
    vxlanPort: 4789,
    zone: "z",
    fabric: [parseIp(`10.1.${n}.0`)],
  };
}

function candidate(from: number, n: number, network = "web"): DirectCandidate {
  const via = ipAdd(parseIp("192.0.2.0"), n);
  const source = parseIp(network === "web" ? `10.1.${from}.0` : `10.2.${from}.0`);
  return { node: `n${n}`, network, family: 4, source, via, link: "eth0", tunnelHop: via };
}

/** The filter of EC2, OpenStack and Azure: a port sends with its own address only. */
const ownSourceOnly = ({ source }: OutgoingPacket) => source.startsWith("192.0.2.");

describe("PathProber", () => {
  let segment = new Segment();
  afterEach(() => {
    segment.stop();
    segment = new Segment();
  });
  const isDirect = (node: Node | undefined) => node?.prober.proven.size === 1;
  const reasons = (node: Node) => node.prober.report(10).map(({ way, reason }) => `${way}: ${reason}`);

  test("proves the direct path between two nodes within seconds, and notifies once", async () => {
    const nodes = [segment.node(1, [2]), segment.node(2, [1])];
    await segment.clock.advance(500);
    expect(nodes.map(isDirect)).toEqual([false, false]);
    await segment.clock.advance(6000);
    expect(nodes.map(isDirect)).toEqual([true, true]);
    expect(nodes.map(({ changes }) => changes)).toEqual([1, 1]);
    expect(nodes.map(reasons)).toEqual(
      Array(2).fill(["direct: packets between fabric addresses pass in both directions"]),
    );
  });

  test("never proves a path on which the network drops foreign sources", async () => {
    segment.passes = ownSourceOnly;
    const nodes = [segment.node(1, [2]), segment.node(2, [1])];
    await segment.clock.advance(600_000);
    expect(nodes.map(isDirect)).toEqual([false, false]);
    expect(nodes.map(reasons)).toEqual(
      Array(2).fill(["vxlan: no direct packet between fabric addresses has arrived from it"]),
    );
  });

  test("proves each network separately, because a cloud may accept only some address ranges", async () => {
    segment.passes = ({ source }) => source.startsWith("10.1.");
    const nodes = [segment.node(1, []), segment.node(2, [])];
    for (const [i, { prober }] of nodes.entries()) {
      const own = i + 1;
      const other = 2 - i;
      prober.follow(selfOf(own), [candidate(own, other), candidate(own, other, "shop")], links);
    }
    await segment.clock.advance(20_000);
    expect(nodes.map(({ prober }) => [...prober.proven])).toEqual([["4 n2 web"], ["4 n1 web"]]);
  });

  test("never proves a path that is open in one direction only", async () => {
    segment.passes = ({ source }) => source !== "10.1.1.0";
    const nodes = [segment.node(1, [2]), segment.node(2, [1])];
    await segment.clock.advance(600_000);
    expect(nodes.map(isDirect)).toEqual([false, false]);
    expect(nodes.map(reasons)[0]).toEqual([
      "vxlan: it does not receive this node's direct packets between fabric addresses",
    ]);
  });

  test.each([
    ["both directions", ownSourceOnly],
    ["one direction", ({ source }: OutgoingPacket) => source !== "10.1.2.0"],
  ])(
    "falls back within ten seconds when a filter closes %s, and waits longer before the next try",
    async (_, filter) => {
      const nodes = [segment.node(1, [2]), segment.node(2, [1])];
      await segment.clock.advance(10_000);
      segment.passes = filter;
      await segment.clock.advance(10_000);
      expect(nodes.map(isDirect)).toEqual([false, false]);
      segment.passes = () => true;
      await segment.clock.advance(4000);
      expect(nodes.map(isDirect)).toEqual([false, false]);
      await segment.clock.advance(20_000);
      expect(nodes.map(isDirect)).toEqual([true, true]);
    },
  );

  test("stays direct while the other node's process restarts quickly", async () => {
    const first = segment.node(1, [2]);
    const second = segment.node(2, [1]);
    await segment.clock.advance(10_000);
    second.prober.stop();
    await segment.clock.advance(1000);
    const again = segment.node(2, [1]);
    await segment.clock.advance(10_000);
    expect(first.changes).toBe(1);
    expect([first, again].map(isDirect)).toEqual([true, true]);
  });

  test("does not mistake its own pause for silence of the other node", async () => {
    const nodes = [segment.node(1, [2]), segment.node(2, [1])];
    await segment.clock.advance(10_000);
    segment.clock.standStill(60_000);
    await segment.clock.advance(10_000);
    expect(nodes.map(({ changes }) => changes)).toEqual([1, 1]);
  });

  test("sends no more than a hundred packets a second, however many nodes share the link", async () => {
    segment.passes = () => false;
    segment.node(
      0,
      Array.from({ length: 5000 }, (_, i) => i + 1),
    );
    await segment.clock.advance(9999);
    expect(segment.sent).toBeGreaterThan(900);
    expect(segment.sent).toBeLessThan(1100);
  });

  describe("among 30 nodes", () => {
    const numbers = Array.from({ length: 30 }, (_, i) => i + 1);
    const start = (n: number) =>
      segment.node(
        n,
        numbers.filter((other) => other !== n),
      );
    const rested = async () => {
      const nodes = numbers.map(start);
      await segment.clock.advance(60_000);
      return nodes;
    };
    const between = (nodes: readonly Node[]) => [
      nodes[0]?.prober.proven.has("4 n2 web"),
      nodes[1]?.prober.proven.has("4 n1 web"),
    ];
    const oneWay = ({ source, destination }: OutgoingPacket) =>
      source !== "10.1.1.0" || destination !== "10.1.2.0";

    test("an idle node sends two packets per second, and keeps its paths although some are lost", async () => {
      const nodes = await rested();
      const changes = nodes.map((node) => node.changes);
      segment.sent = 0;
      await segment.clock.advance(100_000);
      expect(segment.sent / 100 / nodes.length).toBeLessThanOrEqual(2.05);
      let packets = 0;
      segment.passes = () => packets++ % 50 !== 0;
      await segment.clock.advance(100_000);
      expect(nodes.map(({ prober }) => prober.proven.size)).toEqual(numbers.map(() => 29));
      expect(nodes.map((node) => node.changes)).toEqual(changes);
    });

    test.each(["1 n2", "2 n1"])(
      "both nodes leave a broken path within five seconds of traffic at %s",
      async (end) => {
        const nodes = await rested();
        segment.passes = oneWay;
        segment.wanted.add(end);
        await segment.clock.advance(5000);
        expect(between(nodes)).toEqual([false, false]);
      },
    );

    test("both nodes leave a broken path without traffic within one round, and return to it", async () => {
      const nodes = await rested();
      segment.passes = oneWay;
      await segment.clock.advance(22_000);
      expect(between(nodes)).toEqual([false, false]);
      await segment.clock.advance(60_000);
      segment.passes = () => true;
      await segment.clock.advance(45_000);
      expect(between(nodes)).toEqual([true, true]);
    });

    test("a restarted node proves all its paths within seconds", async () => {
      (await rested())[0]?.prober.stop();
      const again = start(1);
      await segment.clock.advance(5000);
      expect(again.prober.proven.size).toBe(29);
    });
  });

  test("reports why it cannot probe", async () => {
    const kernel = segment.node(1, [2]);
    kernel.prober.follow({ ...selfOf(1), fabric: [] }, [candidate(1, 2)], links);
    expect(reasons(kernel)).toEqual([
      "vxlan: this node has no fabric address for the check of the direct path",
    ]);
  });
});
