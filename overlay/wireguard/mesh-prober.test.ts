/** Probers of several nodes, connected in memory. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { parseCidr, parseIp } from "../../base/addr/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { newPath } from "./inherited-paths.ts";
import { membersOf } from "./members.ts";
import { decodeMessage, encodeMessage, type MeshMessage } from "./mesh-message.ts";
import { MeshProber, type Outgoing } from "./mesh-prober.ts";

const names = ["a", "b", "c", "r1", "r2"];
const nodes = names.map((name, i) => ({
  name,
  epoch: i,
  publicKey: name,
  port: 1,
  isRelay: name.startsWith("r"),
  underlay: [parseIp(`192.0.2.${i}`)],
  prefixes: [parseCidr(`10.0.${i}.0/24`)],
}));
const members = membersOf(nodes);
const pairs = names.flatMap((a, i) => names.slice(i + 1).map((b) => `${a}-${b}`));
const ping: MeshMessage = { kind: "ping", from: "a", to: "b", nonce: "1", sentAtMs: 1, relay: "r1" };

function addressOf(name: string) {
  return members.get(name)?.probeAddress ?? expect.unreachable();
}

class Network {
  /** Pairs without WireGuard between them, pairs with VXLAN, and nodes without an agent. */
  cut: readonly string[] = [];
  near: readonly string[] = [];
  stopped: readonly string[] = [];
  mtu = 1420;
  readonly #clock = new ManualClock();
  readonly #probers = new Map(
    names.map((name) => [name, new MeshProber(name, this.#clock, () => undefined)]),
  );

  constructor() {
    const endpoint = { ip: parseIp("198.51.100.1"), port: 1 };
    for (const prober of this.#probers.values()) {
      prober.follow(members, newPath);
      prober.observe(
        names.map((publicKey) => ({
          publicKey,
          endpoint,
          keepaliveSeconds: 25,
          allowed: [],
          receivedBytes: 0,
        })),
      );
    }
  }

  at(name: string): MeshProber {
    return this.#probers.get(name) ?? expect.unreachable();
  }

  async rounds(
    count: number,
    change: Partial<Pick<Network, "cut" | "near" | "stopped" | "mtu">> = {},
  ): Promise<this> {
    Object.assign(this, change);
    for (let i = 0; i < count; i++) {
      await this.#clock.advance(1000);
      for (const name of names.filter((each) => !this.stopped.includes(each)))
        for (const outgoing of this.at(name).round(1420)) this.#deliver(name, outgoing);
    }
    return this;
  }

  /** Returns the peer that carries b's block on a, and a's block on b. */
  get carriers() {
    const carrier = (name: string, block: string) =>
      this.at(name)
        .desiredPeers()
        .find(({ allowed }) => allowed.includes(parseCidr(block)))?.publicKey;
    return [carrier("a", "10.0.1.0/24"), carrier("b", "10.0.0.0/24")];
  }

  get tunnel() {
    return this.at("a").peers.get("b")?.tunnel;
  }

  #deliver(from: string, { tunnel, to: address, message }: Outgoing): void {
    const to = names.find((name) => addressOf(name) === address) ?? "";
    const pair = [from, to].toSorted().join("-");
    const payload = encodeMessage(message);
    const passes = tunnel === "vxlan" ? this.near.includes(pair) : !this.cut.includes(pair);
    if (!passes || this.stopped.includes(to) || payload.length + 28 > this.mtu) return;
    const reply = this.at(to).receive(
      tunnel,
      addressOf(from),
      decodeMessage(payload) ?? expect.unreachable(),
    );
    if (reply) this.#deliver(to, reply);
  }
}

describe("MeshProber", () => {
  test("starts by a relay, changes to another when it dies, and to the direct path when that answers", async () => {
    const network = await new Network().rounds(5, { cut: ["a-b"] });
    expect(network.carriers).toEqual(["r1", "r1"]);
    expect((await network.rounds(4, { stopped: ["r1"] })).carriers).toEqual(["r2", "r2"]);
    expect((await network.rounds(4, { cut: [] })).carriers).toEqual(["b", "a"]);
    const { history = [] } = network.at("a").peers.get("b")?.report.wireguard ?? {};
    expect(history.map(({ way, relay }) => relay ?? way)).toEqual(["r2", "r1", "silent"]);
  });

  test("changes nothing while the other agent is stopped", async () => {
    const network = await new Network().rounds(5, { near: ["a-b"] });
    await network.rounds(20, { stopped: ["b"] });
    expect([network.carriers, network.tunnel?.avoidsVxlan]).toEqual([["b", "a"], false]);
  });

  test("uses WireGuard while VXLAN does not pass", async () => {
    const network = await new Network().rounds(5, { near: ["a-b"] });
    expect((await network.rounds(4, { near: [] })).tunnel?.avoidsVxlan).toBe(true);
    expect((await network.rounds(4, { near: ["a-b"] })).tunnel?.avoidsVxlan).toBe(false);
  });

  test("stays on the relay while the direct path is unstable", async () => {
    const network = await new Network().rounds(5);
    for (let i = 0; i < 3; i++) {
      await network.rounds(5, { cut: ["a-b"] });
      expect((await network.rounds(5, { cut: [] })).carriers).toEqual(["r1", "r1"]);
    }
  });

  test("follows the MTU of a relayed path down and up", async () => {
    const network = await new Network().rounds(10, { cut: ["a-b"], mtu: 1379 });
    expect(network.tunnel?.mtu).toBe(1320);
    expect((await network.rounds(35, { mtu: 1420 })).tunnel?.mtu).toBe(1420);
  });

  test.each([
    [1279, 1200],
    [1100, 1024],
    [500, 576],
  ])("gives a path of %d bytes the MTU %d, and avoids VXLAN until it widens", async (mtu, expected) => {
    const network = await new Network().rounds(10, { near: ["a-b"], mtu });
    expect(network.tunnel).toMatchObject({ mtu: expected, avoidsVxlan: true });
    expect((await network.rounds(35, { mtu: 1420 })).tunnel).toMatchObject({ mtu: 1420, avoidsVxlan: false });
  });

  test("keeps the MTU of a broken path, in whichever round of a search", async () => {
    for (let rounds = 28; rounds < 36; rounds++) {
      const network = await new Network().rounds(rounds, { mtu: 1380 });
      expect((await network.rounds(40, { stopped: ["b"] })).tunnel?.mtu).toBe(1380);
    }
  });

  test.each([
    ["by VXLAN", "vxlan", "a", ping],
    ["from a third node that is no relay", "wireguard", "c", ping],
    ["of a node that is no relay", "wireguard", "a", { ...ping, relay: "c" }],
  ] as const)("ignores a choice %s", (_title, tunnel, source, message) => {
    const network = new Network();
    network.at("b").receive(tunnel, addressOf(source), message);
    expect(network.carriers[1]).toBe("a");
    network.at("b").receive("wireguard", addressOf("a"), { ...ping, sentAtMs: 2 });
    expect(network.carriers[1]).toBe("r1");
  });

  test("agrees on a working path after any sequence of cuts, if there is one", async () => {
    const steps = fc.array(fc.tuple(fc.subarray(pairs), fc.integer({ min: 1, max: 8 })), { maxLength: 4 });
    const property = fc.property(steps, async (sequence) => {
      const network = new Network();
      for (const [cut, rounds] of sequence) await network.rounds(rounds, { cut });
      const { cut, carriers } = await network.rounds(25);
      const relays = ["r1", "r2"].filter(
        (relay) => !cut.includes(`a-${relay}`) && !cut.includes(`b-${relay}`),
      );
      if (!cut.includes("a-b")) expect(carriers).toEqual(["b", "a"]);
      else if (relays.length > 0) expect(relays.map((relay) => [relay, relay])).toContainEqual(carriers);
    });
    await fc.assert(property, { numRuns: 20 });
  });
});

describe("a mesh of 30 nodes", () => {
  const many = Array.from({ length: 30 }, (_, i) => `n${10 + i}`);
  const all = membersOf(
    many.map((name, i) => ({
      name,
      epoch: i,
      publicKey: name,
      port: 1,
      isRelay: i >= 28,
      underlay: [parseIp(`192.0.2.${i}`)],
      prefixes: [parseCidr(`10.0.${i}.0/24`)],
    })),
  );
  const nameAt = new Map([...all.values()].map(({ name, probeAddress }) => [probeAddress, name]));

  /** Only WireGuard passes. A device has a session with each peer that it can reach. */
  class Mesh {
    isCut = (_pair: string) => false;
    down: readonly string[] = [];
    /** The nodes that see traffic, with the other end, such as `n10 n11`. */
    wanted: readonly string[] = [];
    readonly sent = new Map<string, number>();
    readonly #clock = new ManualClock();
    readonly #probers = new Map(many.map((name) => [name, this.#open(name)]));
    #rounds = 0;

    at(name: string): MeshProber {
      return this.#probers.get(name) ?? expect.unreachable();
    }

    hops(a: string, b: string) {
      return [this.at(a).peers.get(b)?.path.hop, this.at(b).peers.get(a)?.path.hop];
    }

    /** `sent` then has the packets of these rounds. */
    async rounds(count: number): Promise<this> {
      this.sent.clear();
      for (let i = 0; i < count; i++) {
        await this.#clock.advance(1000);
        this.#rounds++;
        for (const name of many.filter((each) => !this.down.includes(each))) {
          const endpoint = { ip: parseIp("198.51.100.1"), port: 1 };
          const peer = { endpoint, keepaliveSeconds: 25, allowed: [] };
          this.at(name).observe(
            many.map((publicKey) => ({
              ...peer,
              publicKey,
              receivedBytes: this.#passes(name, publicKey) ? this.#rounds : 0,
            })),
          );
          for (const outgoing of this.at(name).round(1420)) this.#deliver(name, outgoing);
          this.at(name).desiredPeers();
        }
      }
      return this;
    }

    #open(name: string): MeshProber {
      const prober = new MeshProber(name, this.#clock, () => undefined, undefined, {
        isWanted: (other) => this.wanted.includes(`${name} ${other}`),
        isDown: (other) => this.down.includes(other),
      });
      prober.follow(all, (member) => ({ hop: member.name, avoidsVxlan: true }));
      return prober;
    }

    #passes(from: string, to: string): boolean {
      return !this.down.includes(to) && !this.isCut([from, to].toSorted().join("-"));
    }

    #deliver(from: string, { tunnel, to: address, message }: Outgoing): void {
      if (tunnel === "vxlan") return;
      const to = nameAt.get(address) ?? "";
      this.sent.set(from, (this.sent.get(from) ?? 0) + 1);
      const source = all.get(from)?.probeAddress ?? expect.unreachable();
      const reply = this.#passes(from, to) && this.at(to).receive(tunnel, source, message);
      if (reply) this.#deliver(to, reply);
    }
  }

  test("costs an idle node one packet per round, and no reading of the device", async () => {
    const mesh = await (await new Mesh().rounds(20)).rounds(58);
    expect(Math.max(...mesh.sent.values())).toBeLessThanOrEqual(58 + 1);
    expect(mesh.at("n10").isSteady).toBe(true);
    expect(
      [...mesh.at("n10").peers.values()].filter(({ report }) => report.wireguard.mtu === 1420),
    ).toHaveLength(29);
  });

  test.each(["n10 n11", "n11 n10"])(
    "moves a broken path to a relay within six rounds of traffic at %s",
    async (end) => {
      const mesh = await new Mesh().rounds(20);
      Object.assign(mesh, { isCut: (pair: string) => pair === "n10-n11", wanted: [end] });
      expect((await mesh.rounds(end === "n10 n11" ? 4 : 6)).hops("n10", "n11")).toEqual(["n38", "n38"]);
    },
  );

  test("moves a broken path without traffic within one round", async () => {
    const mesh = await new Mesh().rounds(20);
    mesh.isCut = (pair) => pair === "n10-n11";
    expect((await mesh.rounds(2 * 29 + 5)).hops("n10", "n11")).toEqual(["n38", "n38"]);
  });

  test("idles the peers of nodes that are down, and searches them as soon as they return", async () => {
    const mesh = await new Mesh().rounds(20);
    const idle = () =>
      mesh
        .at("n10")
        .desiredPeers()
        .filter(({ isIdle }) => isIdle);
    mesh.down = many.slice(5, 25);
    await (await mesh.rounds(120)).rounds(100);
    expect(mesh.sent.get("n10")).toBeLessThanOrEqual(1.2 * 100);
    expect(idle()).toHaveLength(20);
    mesh.down = [];
    await mesh.rounds(3);
    expect(idle()).toEqual([]);
    expect([...mesh.at("n10").peers.values()].filter(({ isDirect }) => isDirect)).toHaveLength(29);
  });

  test("costs a relay a few packets per round while it carries all paths", async () => {
    const mesh = new Mesh();
    mesh.isCut = (pair) => !/n3[89]/.test(pair);
    await (await mesh.rounds(70)).rounds(464);
    expect(mesh.hops("n10", "n11")).toEqual(["n38", "n38"]);
    expect((mesh.sent.get("n38") ?? 0) / 464).toBeLessThan(6);
  });
});

test("membersOf() leaves out a later node with the key of another", () => {
  const copies = nodes.map((node) => ({ ...node, name: `0${node.name}`, epoch: 9 }));
  expect([...membersOf([...copies, ...nodes]).keys()]).toEqual(names);
});

test("decodeMessage() ignores other packets, and a size that the ping does not have", () => {
  for (const text of ["", "null", "[]", "{", JSON.stringify({ ...ping, from: "\u001b[2J" })])
    expect(decodeMessage(Buffer.from(text))).toBeUndefined();
  expect(decodeMessage(Buffer.from(JSON.stringify({ ...ping, bytes: 9000 })))).toEqual(ping);
});

test("two nodes with one address avoid VXLAN at first, but only in a fabric that spans networks", () => {
  const avoids = (isRelay: boolean) => {
    const same = nodes.slice(0, 2).map((node) => ({ ...node, isRelay, underlay: [parseIp("10.1.0.2")] }));
    return [...membersOf(same).values()].map((member) => newPath(member).avoidsVxlan);
  };
  expect(avoids(true)).toEqual([true, true]);
  expect(avoids(false)).toEqual([false, false]);
});
