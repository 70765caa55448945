import * as fc from "fast-check";
import { expect, test } from "vitest";
import { type Mac, parseIp, parseMac } from "../../../../base/addr/index.ts";
import { type Action, Election, electionLimits } from "./election.ts";

const address = parseIp("192.0.2.200");
const stepMs = 50;

interface Node {
  readonly mac: Mac;
  /** Absent while the agent is away, or has no healthy instance. */
  election?: Election | undefined;
  /** The election of a node that has resigned. */
  resigned?: Election | undefined;
  /** The kernel has the address until this time. */
  untilMs: number;
  isPlugged: boolean;
  inbox: ((election: Election) => readonly Action[])[];
}

/** Nodes and a client on one LAN. Frames arrive in the next step. */
class Lan {
  readonly nodes: readonly Node[];
  nowMs = 0;
  /** The node in the client's cache. */
  cached: Node | undefined;
  /** The switch answers queries with the MAC in that cache. */
  isProxy = false;

  constructor(count: number) {
    this.nodes = Array.from({ length: count }, (_, i) => {
      return { mac: parseMac(`02:00:00:00:00:0${i}`), untilMs: 0, isPlugged: true, inbox: [] };
    });
    for (const node of this.nodes) this.start(node);
    this.run(3000);
  }

  get holders(): readonly Node[] {
    return this.nodes.filter(({ untilMs, isPlugged }) => isPlugged && untilMs > this.nowMs);
  }

  start(node: Node): void {
    node.resigned?.resume();
    node.election ??= node.resigned;
    node.resigned = undefined;
    node.election ??= new Election(address, node.mac, node.untilMs > this.nowMs);
  }

  /** The agent stops, or its instance fails. */
  end(node: Node, how: "kill" | "suspend" | "resign"): void {
    if (how !== "kill") this.#take(node, node.election?.[how](this.nowMs) ?? []);
    node.resigned = how === "resign" ? (node.election ?? node.resigned) : undefined;
    node.election = undefined;
  }

  run(durationMs: number): void {
    for (const endMs = this.nowMs + durationMs; this.nowMs < endMs; this.nowMs += stepMs) {
      const steps = this.nodes.map((node) => {
        const { isPlugged } = node;
        const election = node.election ?? node.resigned;
        const inbox = node.inbox.splice(0);
        const contactAtMs = isPlugged ? this.nowMs : -1;
        return election
          ? [...inbox.flatMap((deliver) => deliver(election)), ...election.tick(this.nowMs, contactAtMs)]
          : [];
      });
      for (const [i, node] of this.nodes.entries()) this.#take(node, steps[i] ?? []);
    }
  }

  #take(node: Node, actions: readonly Action[]): void {
    for (const action of actions) {
      if (action.kind === "put")
        node.untilMs = this.nowMs + 1000 * (action.lifetimeSeconds ?? Number.POSITIVE_INFINITY);
      if (action.kind === "delete") node.untilMs = 0;
      if (!("signal" in action) || !node.isPlugged) continue;
      if (action.kind === "announce") this.cached = node;
      for (const other of this.nodes.filter((each) => each !== node && each.isPlugged)) {
        other.inbox.push((election) => election.receive(node.mac, action.signal, this.nowMs));
      }
      if (action.kind === "announce") continue;
      const cached = this.isProxy && this.cached ? [this.cached] : [];
      for (const { mac } of [...this.holders, ...cached].filter((each) => each !== node))
        node.inbox.push((election) => {
          election.answered(mac, this.nowMs);
          return [];
        });
    }
  }
}

function elected(count = 2) {
  const lan = new Lan(count);
  const [holder, standby] = lan.nodes.toSorted((a, b) => b.untilMs - a.untilMs) as [Node, Node];
  const expectOnly = (node: Node) => expect([lan.holders, lan.cached]).toEqual([[node], node]);
  return { lan, holder, standby, expectOnly };
}

test("of nodes that start together, one takes the address", () => {
  const { holder, expectOnly } = elected(5);
  expectOnly(holder);
});

test("a standby node takes over within half a second after the holder resigns, and keeps the address", () => {
  const { lan, holder, standby, expectOnly } = elected();
  lan.end(holder, "resign");
  lan.run(500);
  expectOnly(standby);
  lan.start(holder);
  lan.run(60_000);
  expectOnly(standby);
});

test("a standby node takes over within 3 s after the holder is cut off, which yields when it returns", () => {
  const { lan, holder, standby, expectOnly } = elected();
  holder.isPlugged = false;
  lan.run(3000);
  expectOnly(standby);
  holder.isPlugged = true;
  lan.run(1500);
  expectOnly(standby);
});

test("a standby node that was cut off takes nothing when it returns", () => {
  const { lan, holder, standby, expectOnly } = elected();
  standby.isPlugged = false;
  lan.run(10_000);
  standby.isPlugged = true;
  lan.run(1500);
  expectOnly(holder);
});

test.each([
  ["kill", 3500],
  ["suspend", 1000 * electionLimits.stoppedLifetimeSeconds - 500],
] as const)("the address stays with an agent that returns after a %s within %i ms", (how, awayMs) => {
  const { lan, holder, expectOnly } = elected();
  lan.end(holder, how);
  lan.run(awayMs);
  lan.start(holder);
  lan.run(30_000);
  expectOnly(holder);
});

test("the address moves within 8 s after its agent is killed", () => {
  const { lan, holder, standby, expectOnly } = elected();
  lan.end(holder, "kill");
  lan.run(8000);
  expectOnly(standby);
});

test("the only candidate keeps the address without its agent", () => {
  const { lan, holder, expectOnly } = elected(1);
  lan.end(holder, "kill");
  lan.run(600_000);
  expectOnly(holder);
});

test("a host that answers for the address keeps it, and is named", () => {
  const { lan, holder: foreign, standby } = elected();
  for (const node of lan.nodes) lan.end(node, "kill");
  foreign.untilMs = Number.POSITIVE_INFINITY;
  lan.run(100);
  lan.start(standby);
  lan.run(60_000);
  expect(lan.holders).toEqual([foreign]);
  expect(standby.election?.rival(lan.nowMs)).toBe(foreign.mac);
});

test.each([
  ["resign", 500],
  ["kill", 10_000],
  ["suspend", 20_000],
] as const)(
  "behind a switch that answers from its cache, the address moves after a %s within %i ms",
  (how, withinMs) => {
    const { lan, holder, standby, expectOnly } = elected();
    lan.isProxy = true;
    lan.run(20_000);
    expectOnly(holder);
    lan.end(holder, how);
    lan.run(withinMs);
    expectOnly(standby);
    expect(standby.election?.rival(lan.nowMs)).toBeUndefined();
  },
);

test("a former holder tells a later candidate that the switch's answer is out of date, and then forgets the address", () => {
  const { lan, holder, standby, expectOnly } = elected();
  lan.isProxy = true;
  lan.end(standby, "kill");
  lan.end(holder, "resign");
  lan.run(300_000);
  lan.start(standby);
  lan.run(1000);
  expectOnly(standby);
  expect(holder.resigned?.isOver(lan.nowMs)).toBe(true);
});

test("a holder whose address has no lifetime keeps it without its agent, although a candidate has seen it resign before", () => {
  const candidate = new Election(address, parseMac("02:00:00:00:00:01"), false);
  const holder = parseMac("02:00:00:00:00:02");
  candidate.receive(holder, { kind: "resign", term: 1 }, 0);
  candidate.receive(holder, { kind: "heartbeat", term: 2 }, 1000);
  for (let nowMs = 1000; nowMs < 60_000; nowMs += stepMs)
    if (candidate.tick(nowMs, nowMs).length > 0) candidate.answered(holder, nowMs);
  expect([candidate.isHolding, candidate.rival(60_000)]).toEqual([false, holder]);
});

test("after any faults have ended, one node has the address and the client knows it", async () => {
  const kind = fc.constantFrom("start", "kill", "suspend", "resign", "cable");
  const fault = fc.record({ kind, index: fc.nat(2), thenMs: fc.nat(7000) });
  await fc.assert(
    fc.property(fc.array(fault, { maxLength: 12 }), (faults) => {
      const lan = new Lan(3);
      for (const { kind, index, thenMs } of faults) {
        const node = lan.nodes[index] as Node;
        if (kind === "cable") node.isPlugged = !node.isPlugged;
        else if (kind === "start") lan.start(node);
        else lan.end(node, kind);
        lan.run(thenMs);
      }
      for (const node of lan.nodes) lan.start(Object.assign(node, { isPlugged: true }));
      lan.run(6000);
      expect(lan.holders).toEqual([lan.cached]);
    }),
  );
});
