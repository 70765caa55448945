/** The two ends of one path, connected in memory. */
import { describe, expect, test } from "vitest";
import { parseIp } from "../../base/addr/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { Contacts } from "./contacts.ts";
import { newPath } from "./inherited-paths.ts";
import type { Member } from "./members.ts";
import { type Channel, MeshPeer } from "./mesh-peer.ts";
import type { Reach, VxlanRule } from "./vxlan-rule.ts";

type Tunnel = Channel["tunnel"];

function member(name: string, rule: VxlanRule, reach: Reach): Member {
  const address = parseIp("10.0.0.1");
  const identity = { name, epoch: 1, publicKey: name, port: 1, isRelay: false, isAmbiguous: false };
  return {
    ...identity,
    underlay: [address],
    prefixes: [],
    probeAddress: address,
    far: { rule, reach, address },
  };
}

class Pair {
  /** The peer b on node a, and the peer a on node b. */
  readonly ends: readonly [MeshPeer, MeshPeer];
  vxlanPackets = 0;
  passes: (tunnel: Tunnel) => boolean = () => true;
  readonly #clock = new ManualClock();

  constructor(
    rule: VxlanRule,
    reach: Reach = "public",
    contacts = [new Contacts(), new Contacts()] as const,
  ) {
    const end = (self: string, other: Member, own: Contacts) =>
      new MeshPeer(
        { self, clock: this.#clock, contacts: own, isFiltered: () => false, hasDevice: true, hasRelay: true },
        other,
        newPath(other),
      );
    this.ends = [
      end("a", member("b", rule, reach), contacts[0]),
      end("b", member("a", rule, reach), contacts[1]),
    ];
  }

  get avoidsVxlan(): boolean[] {
    return this.ends.map(({ tunnel }) => tunnel.avoidsVxlan);
  }

  async rounds(count: number, only?: Tunnel): Promise<this> {
    if (only) this.passes = (tunnel) => tunnel === only;
    const [a, b] = this.ends;
    for (let i = 0; i < count; i++) {
      await this.#clock.advance(1000);
      this.#round(a, b);
      this.#round(b, a);
    }
    return this;
  }

  #round(from: MeshPeer, to: MeshPeer): void {
    from.end([]);
    for (const [channel, ping] of from.begin([], 1420)) {
      const { tunnel } = channel;
      if (tunnel === "vxlan") this.vxlanPackets++;
      const pong = this.passes(tunnel) && to.receive({ tunnel, hop: ping.from }, ping);
      if (pong && this.passes(tunnel)) from.receive(channel, pong);
    }
  }
}

describe("a path between sites", () => {
  test("never tries VXLAN where that is closed, although only VXLAN would pass", async () => {
    const pair = await new Pair("closed").rounds(100, "vxlan");
    expect([pair.avoidsVxlan, pair.vxlanPackets]).toEqual([[true, true], 0]);
  });

  test("falls back to VXLAN after a delay, and leaves it for good at the first handshake", async () => {
    const pair = await new Pair("fallback").rounds(11, "vxlan");
    expect(pair.vxlanPackets).toBe(0);
    expect((await pair.rounds(4)).avoidsVxlan).toEqual([false, false]);
    pair.passes = () => true;
    expect((await pair.rounds(2)).avoidsVxlan).toEqual([true, true]);
    expect((await pair.rounds(100, "vxlan")).avoidsVxlan).toEqual([true, true]);
  });

  test("does not fall back if one of the two nodes remembers a handshake", async () => {
    const remembering = new Contacts();
    remembering.note("b", { hasMet: true });
    const pair = await new Pair("fallback", "public", [remembering, new Contacts()]).rounds(100, "vxlan");
    expect(pair.avoidsVxlan).toEqual([true, true]);
  });

  test("accepts VXLAN until the other node has left it too, however late that learns the setting", async () => {
    const pair = await new Pair("open").rounds(5);
    const [a, b] = pair.ends;
    a.member = member("b", "closed", "public");
    await pair.rounds(50);
    expect([pair.avoidsVxlan, a.tunnel.isVxlanClosed, a.report.isPlain]).toEqual([
      [true, false],
      undefined,
      true,
    ]);
    b.member = member("a", "closed", "public");
    await pair.rounds(5);
    for (const end of pair.ends)
      expect([end.tunnel.isVxlanClosed, end.report.isPlain]).toEqual([true, undefined]);
  });

  test("takes a private address only after the node has answered there", async () => {
    const pair = await new Pair("proof", "private").rounds(30, "wireguard");
    expect(pair.avoidsVxlan).toEqual([true, true]);
    expect((await pair.rounds(2, "vxlan")).avoidsVxlan).toEqual([false, false]);
  });

  test("probes a private address that has never answered only now and then, and still finds it", async () => {
    const pair = await new Pair("proof", "private").rounds(40, "wireguard");
    pair.vxlanPackets = 0;
    expect((await pair.rounds(60)).vxlanPackets).toBe(4);
    pair.passes = () => true;
    expect((await pair.rounds(31)).avoidsVxlan).toEqual([false, false]);
  });

  test("stops trying a private address that is silent, and keeps one that has answered", async () => {
    const silent = await new Pair("trial", "unknown").rounds(100, "wireguard");
    expect(silent.vxlanPackets).toBe(6);
    const routed = await new Pair("trial", "unknown").rounds(5);
    await routed.rounds(20, "wireguard");
    expect((await routed.rounds(5, "vxlan")).avoidsVxlan).toEqual([false, false]);
  });

  test.each(["open", "closed"] as const)(
    "keeps its way and MTU for two hours with 5 %% loss, if VXLAN is %s",
    async (rule) => {
      const pair = await new Pair(rule).rounds(10);
      const state = () =>
        pair.ends
          .map(({ report }) => [report.sinceMs, report.wireguard.sinceMs, report.wireguard.mtu])
          .join();
      const before = state();
      let seed = 1;
      pair.passes = () => {
        seed = (seed * 48_271) % 0x7fff_ffff;
        return seed % 100 >= 5;
      };
      const seen = new Set<string>();
      for (let round = 0; round < 7200; round++) {
        await pair.rounds(1);
        seen.add(state());
      }
      expect([...seen]).toEqual([before]);
    },
  );
});
