/** The probers of 20 sites on a perfect network, whose agents read a limited number of packets per second. */
import { expect, test } from "vitest";
import { type Ip, parseCidr, parseIp } from "../../base/addr/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { seeded } from "../../test/fuzz/mutate.ts";
import { newPath } from "./inherited-paths.ts";
import { membersOf } from "./members.ts";
import { MeshProber, type Outgoing } from "./mesh-prober.ts";

const stepsPerSecond = 10;
/** One round and one answer per two seconds, of which some search the MTU. Without the backoff, a node keeps sending 57,000. */
const idleBytesPerSecondMax = 500;
/** Linux's default, and what it charges for a small and a large packet. */
const buffer = { bytes: 212_992, small: 832, large: 2304 };
const names = Array.from({ length: 20 }, (_, at) => `n${`${at}`.padStart(2, "0")}`);
const members = membersOf(
  names.map((name, at) => {
    const address = parseIp(`198.51.100.${at}`);
    return {
      name,
      epoch: at,
      publicKey: name,
      port: 1,
      isRelay: at === names.length - 1,
      underlay: [address],
      prefixes: [parseCidr(`10.0.${at}.0/24`)],
      far: { reach: "public", rule: "closed", address } as const,
    };
  }),
);

function mesh(seed: number) {
  const clock = new ManualClock();
  const random = seeded(seed);
  const demand = { isWanted: () => false, isDown: () => false };
  const nodes = names.map((name) => {
    const prober = new MeshProber(name, clock, () => undefined, undefined, demand);
    prober.follow(members, newPath);
    const queue: { from: Ip; packet: Outgoing; charged: number }[] = [];
    const address = members.get(name)?.probeAddress as Ip;
    return {
      prober,
      address,
      queue,
      queued: 0,
      credit: 0,
      sent: 0,
      rounds: 0,
      phase: random(stepsPerSecond),
    };
  });
  type Node = (typeof nodes)[number];
  const byAddress = new Map(nodes.map((node) => [node.address, node]));
  const endpoint = { ip: parseIp("198.51.100.1"), port: 1 };

  function send(from: Node, packet: Outgoing): void {
    const { kind, bytes = 130 } = packet.message;
    const size = kind === "ping" ? bytes : 130;
    const to = byAddress.get(packet.to) as Node;
    from.sent += size + 74;
    if (to.queued > buffer.bytes) return;
    const charged = size > 700 ? buffer.large : buffer.small;
    to.queued += charged;
    to.queue.push({ from: from.address, packet, charged });
  }

  function round(node: Node): void {
    const peer = { endpoint, keepaliveSeconds: 25, allowed: [], receivedBytes: ++node.rounds };
    node.prober.observe(names.map((publicKey) => ({ ...peer, publicKey })));
    for (const packet of node.prober.round(1420)) send(node, packet);
    for (const each of node.prober.peers.values()) each.takeEndpoint();
  }

  function read(node: Node, perStep: number): void {
    for (
      node.credit = Math.min(node.credit + perStep, Math.max(1, perStep));
      node.credit >= 1;
      node.credit--
    ) {
      const next = node.queue.shift();
      if (!next) return;
      node.queued -= next.charged;
      const reply = node.prober.receive(next.packet.tunnel, next.from, next.packet.message);
      if (reply) send(node, reply);
    }
  }

  /** Returns the bytes per second of the busiest node, and the lowest MTU at any time. */
  return async (seconds: number, rateOf: (node: number) => number) => {
    let mtu = Number.POSITIVE_INFINITY;
    for (const node of nodes) node.sent = 0;
    for (let step = 0; step < seconds * stepsPerSecond; step++) {
      await clock.advance(1000 / stepsPerSecond);
      for (const [at, node] of nodes.entries()) {
        if (step % stepsPerSecond === node.phase) {
          round(node);
          for (const { tunnel } of node.prober.peers.values()) mtu = Math.min(mtu, tunnel.mtu ?? mtu);
        }
        read(node, rateOf(at) / stepsPerSecond);
      }
    }
    const isDirect = nodes.every(({ prober }) => prober.peers.values().every((peer) => peer.isDirect));
    return { bytesPerSecond: Math.max(...nodes.map(({ sent }) => sent)) / seconds, mtu, isDirect };
  };
}

test.each([
  { seed: 1, starved: 20, rate: 5 },
  { seed: 2, starved: 20, rate: 1 },
  { seed: 3, starved: 5, rate: 2 },
])(
  "$starved agents that read $rate packets per second are idle a minute later, and keep their MTU",
  async (each) => {
    const run = mesh(each.seed);
    await run(60, () => 1e6);
    const idle = await run(60, () => 60);
    const starving = await run(45, (node) => (node < each.starved ? each.rate : 60));
    const recovering = await run(60, () => 60);
    const after = await run(60, () => 60);
    expect([starving.mtu, recovering.mtu, after.mtu, after.isDirect]).toEqual([1420, 1420, 1420, true]);
    expect(Math.max(idle.bytesPerSecond, after.bytesPerSecond)).toBeLessThan(idleBytesPerSecondMax);
  },
);
