/**
 * Finds out which nodes on a common link can be reached without the tunnel; path-state.ts decides when a path is
 * proven.
 *
 * Probes are UDP packets from an address of a network to the other node's fabric address. They are sent to its
 * underlay address, like a container's packets. Each network is probed with a source of its own range. While a
 * path is not proven, a greeting also goes through the tunnel, to tell the other node where to send its probes.
 * The two directions use different ports; otherwise a stateful filter would take each node's packets for
 * replies to the other's. Sockets are bound to a link and an address, so they cannot be reached from outside
 * the fabric.
 *
 * A path gets a probe in every interval while it is wanted (path-demand.ts), while it is being proven, and while a packet is
 * overdue. Those probes ask for an answer, because the other node may see no reason to hurry. All other paths rest.
 *
 * Cost per interval: `restingProbesMax` probes on an idle node, and at most `quickProbesMax` more, however many nodes share the link.
 */
import { randomBytes } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { type Family, familyOf, type Ip } from "../../base/addr/index.ts";
import { type Clock, nextPassMs, type Timer } from "../../base/clock/index.ts";
import type { Kernel, Link } from "../../kernel/index.ts";
import type { FabricSelf } from "../desired.ts";
import { vxlanDevice } from "../entry/ownership.ts";
import { firstOf } from "../underlay.ts";
import type { DemandSource } from "./path-demand.ts";
import { type PathChoice, type PathWithHistory, recordPath } from "./path-history.ts";
import { pathKey } from "./path-key.ts";
import {
  afterLoss,
  afterPacket,
  afterSilence,
  isOverdue,
  newPathState,
  type PathState,
  pathStateDefaults,
  type Requests,
} from "./path-state.ts";
import type { BudgetSource } from "./probe-budget.ts";
import { decodeProbe, encodeProbe, type ProbeMessage } from "./probe-message.ts";
import { type ProbePlace, ProbePorts } from "./probe-ports.ts";
import { type Pace, ProbeSchedule } from "./probe-schedule.ts";

export const pathDefaults = {
  ...pathStateDefaults,
  /** Direct paths: interval between probes. */
  probeEveryMs: 1000,
  /** Probes per interval on direct paths that are in use or suspect; with more such paths the interval grows. */
  quickProbesMax: 100,
  /** Probes per interval on all other direct paths together. */
  restingProbesMax: 2,
  /** Time after which a path that is not proven gets fewer probes. */
  quietAfterMs: 30_000,
  /** Such a path gets at most one probe in this many intervals. */
  quietIntervals: 10,
};

export type PathLimits = Readonly<typeof pathDefaults>;

const unproven: PathChoice = { way: "vxlan", reason: "the direct path is not proven yet" };
export const probePorts = { sourcePort: 7273, port: 7272 } as const;
const protocol = { ...probePorts, encode: encodeProbe, decode: decodeProbe };

/** A probe on the wire, with its greeting or its answer. */
const probeBytes = 480;

/** Age from which a received packet no longer shows that the other node's requests arrive. */
const staleIntervals = 2;

/** A possible path without tunnel, according to the routing table. */
export interface DirectCandidate {
  readonly node: string;
  readonly network: string;
  readonly family: Family;
  /**
   * An address of the network on this node. Each network needs its own, because a cloud may accept only some
   * address ranges.
   */
  readonly source: Ip;
  /** The other node's underlay address of that family. */
  readonly via: Ip;
  readonly link: string;
  /** The other node's IPv4 underlay address, which is its neighbour entry on the VXLAN device. */
  readonly tunnelHop: Ip;
}

/** The path to a node on a common link, and the reason for it. */
export interface PathReport extends PathWithHistory {
  readonly node: string;
  readonly network: string;
  readonly family: Family;
}

export interface PathProberOptions {
  readonly kernel: Pick<Kernel, "openPacketPort">;
  readonly clock: Clock;
  readonly demand: Pick<DemandSource, "isWanted">;
  readonly budget: BudgetSource;
  readonly limits?: Partial<PathLimits>;
  /** Called when `proven` has changed. */
  readonly onChange: () => void;
}

interface Target {
  readonly candidate: DirectCandidate;
  readonly nonce: string;
  readonly startedAtMs: number;
  state: PathState;
  /** The interval that the last probe has announced for the next one. It never moves to a later one. */
  dueIn: number;
  /** Defined while the probes ask for answers. */
  requests?: Requests | undefined;
  /** A request was answered in this interval. */
  hasAnswered: boolean;
  recorded: PathWithHistory;
  /** Why the last probe was not sent. */
  failure?: string | undefined;
}

export class PathProber {
  readonly #options: PathProberOptions;
  readonly #limits: PathLimits;
  readonly #ports: ProbePorts<ProbeMessage>;
  readonly #targets = new Map<string, Target>();
  #byNode: ReadonlyMap<string, readonly Target[]> = new Map();
  /** Addresses on which the other nodes listen, by `addressKey`. */
  readonly #addresses = new Map<string, Ip>();
  #self: FabricSelf | undefined;
  #candidates: readonly DirectCandidate[] = [];
  #proven: ReadonlySet<string> = new Set();
  readonly #queues: ProbeSchedule<Target, "quick" | "resting">;
  #timer: Timer | undefined;
  #dueMs = 0;
  #stalledMs = 0;

  constructor(options: PathProberOptions) {
    this.#options = options;
    this.#limits = { ...pathDefaults, ...options.limits };
    this.#queues = new ProbeSchedule("direct", options.budget);
    this.#ports = new ProbePorts(options.kernel, protocol, (message, { ip }) =>
      this.#receive(message, familyOf(ip)),
    );
  }

  /** Keys from `pathKey`; the identical set while nothing changes. */
  get proven(): ReadonlySet<string> {
    return this.#proven;
  }

  /** Replaces the candidates; `links` are those of this node. */
  follow(self: FabricSelf, candidates: readonly DirectCandidate[], links: readonly Link[]): void {
    this.#self = self;
    const places = candidates.flatMap(({ link, family }) => [
      placeOf(link, firstOf(family, self.fabric ?? [])),
      placeOf(vxlanDevice, firstOf(4, self.underlay)),
    ]);
    this.#ports.follow(places.flat(), links);
    if (candidates === this.#candidates) return;
    this.#candidates = candidates;
    this.#retarget();
    if (this.#targets.size > 0 && this.#timer === undefined) this.#schedule(0);
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#ports.close();
    this.#candidates = [];
    for (const key of this.#targets.keys()) this.#forget(key);
    this.#byNode = new Map();
    this.#proven = new Set();
  }

  report(countMax: number): PathReport[] {
    const targets = this.#targets.values().take(countMax);
    return [...targets].map((target) => {
      const { node, network, family } = target.candidate;
      return { node, network, family, ...target.recorded, reason: this.#reason(target) };
    });
  }

  #reason({ candidate, state, failure }: Target): string {
    if (state.isProven) return "packets between fabric addresses pass in both directions";
    if (firstOf(candidate.family, this.#self?.fabric ?? []) === undefined)
      return "this node has no fabric address for the check of the direct path";
    if (failure !== undefined) return `the direct path cannot be checked: ${failure}`;
    if (state.received !== undefined)
      return "it does not receive this node's direct packets between fabric addresses";
    if (state.answeredAtMs !== undefined)
      return "direct packets between fabric addresses have stopped arriving";
    return "no direct packet between fabric addresses has arrived from it";
  }

  #retarget(): void {
    const nowMs = this.#nowMs();
    const desired = new Map(this.#candidates.map((candidate) => [pathKey(candidate), candidate]));
    for (const key of this.#targets.keys()) if (!desired.has(key)) this.#forget(key);
    for (const [key, candidate] of desired) {
      const known = this.#targets.get(key)?.candidate;
      if (known && isDeepStrictEqual(known, candidate)) continue;
      const nonce = randomBytes(8).toString("hex");
      const state = newPathState(this.#limits, nowMs);
      const recorded = recordPath(undefined, unproven, this.#options.clock.wallMs());
      this.#forget(key);
      this.#targets.set(key, {
        candidate,
        nonce,
        startedAtMs: nowMs,
        state,
        recorded,
        dueIn: Number.POSITIVE_INFINITY,
        hasAnswered: false,
      });
    }
    this.#byNode = Map.groupBy(this.#targets.values(), ({ candidate }) => candidate.node);
    const nodes = new Set(this.#candidates.map(addressKey));
    for (const key of this.#addresses.keys()) if (!nodes.has(key)) this.#addresses.delete(key);
    this.#settle();
  }

  #forget(key: string): void {
    const target = this.#targets.get(key);
    if (target) this.#queues.delete(target);
    this.#targets.delete(key);
  }

  #receive(message: ProbeMessage, family: Family): void {
    const { from: node } = message;
    if (message.to !== this.#self?.name) return;
    const targets = this.#byNode.get(node);
    if (!targets) return;
    for (const ip of message.addresses) this.#addresses.set(addressKey({ node, family: familyOf(ip) }), ip);
    const nowMs = this.#nowMs();
    if (message.kind === "greeting") {
      for (const target of targets) {
        const { state } = target;
        if (state.isProven && message.lost !== undefined && message.lost === state.received?.nonce)
          this.#update(target, afterLoss(state, this.#limits, nowMs));
        if (message.asks) this.#answer(target);
      }
      return;
    }
    const target = this.#targets.get(pathKey({ node, network: message.network, family }));
    if (!target) return;
    this.#update(target, afterPacket(target.state, message, target.nonce, this.#limits, nowMs));
    if (message.asks) this.#answer(target);
  }

  /** Sends a probe out of turn, unless the next interval has one. */
  #answer(target: Target): void {
    const intervals = target.dueIn - this.#queues.interval;
    if (target.hasAnswered || intervals <= 1 || !Number.isFinite(intervals)) return;
    target.hasAnswered = true;
    this.#probe(target, false);
  }

  /**
   * Returns a time that stands still while this process is suspended or busy, so that its own pause is not blamed on a
   * path.
   */
  #nowMs(): number {
    return this.#options.clock.monotonicMs() - this.#stalledMs;
  }

  #schedule(delayMs: number): void {
    this.#dueMs = this.#nowMs() + delayMs;
    this.#timer = this.#options.clock.setTimer(delayMs, () => this.#tick());
  }

  /** Probes the nodes whose turn it is, and detects those that have become silent. */
  #tick(): void {
    this.#timer = undefined;
    const { clock, budget } = this.#options;
    const { probeEveryMs, quickProbesMax } = this.#limits;
    const lateMs = Math.max(0, this.#nowMs() - this.#dueMs);
    this.#stalledMs += lateMs;
    if (lateMs > probeEveryMs) budget.noteLate();
    const queues = this.#queues;
    queues.beginInterval();
    if (this.#targets.size === 0) return;
    const nowMs = this.#nowMs();
    const targets = [...this.#targets.values()];
    for (const target of targets) {
      target.hasAnswered = false;
      this.#update(target, afterSilence(target.state, this.#limits, nowMs, target.requests));
      if (!this.#needsAnswers(target, nowMs)) target.requests = undefined;
      if (!queues.queueOf(target) || this.#paceOf(target, nowMs) === "quick") queues.place(target, "quick");
    }
    const quickRate = Math.min(quickProbesMax, Math.ceil(queues.allowedBytes / probeBytes));
    const probe = (target: Target) => this.#probeInTurn(target, quickRate, nowMs);
    // The other node expects an announced probe, so the budget can only lengthen the next announcement.
    const announced = targets.filter(({ dueIn }) => dueIn <= queues.interval);
    const quick = announced.filter((target) => queues.queueOf(target) === "quick").length;
    for (const target of announced) queues.serveNow(target, { probe });
    queues.serve("quick", { share: quickRate - quick, probe });
    this.#schedule(nextPassMs(clock, probeEveryMs));
  }

  /** Announces the time that the target's queue needs for one round. Returns the number of probes. */
  #probeInTurn(target: Target, quickRate: number, nowMs: number): number {
    const queues = this.#queues;
    const pace = this.#paceOf(target, nowMs);
    queues.place(target, pace === "quick" ? "quick" : "resting");
    const intervals = Math.ceil(
      pace === "quick"
        ? queues.of("quick").size / quickRate
        : Math.max(pace, queues.of("resting").size / this.#limits.restingProbesMax),
    );
    target.dueIn = queues.interval + intervals;
    const asks = this.#needsAnswers(target, nowMs);
    const everyMs = intervals * this.#limits.probeEveryMs;
    if (asks) target.requests = { sinceMs: target.requests?.sinceMs ?? nowMs, everyMs };
    this.#probe(target, asks);
    return 1;
  }

  #needsAnswers({ state, startedAtMs, candidate }: Target, nowMs: number): boolean {
    if (isOverdue(state, nowMs)) return true;
    if (state.isProven) return this.#options.demand.isWanted(candidate.node);
    return state.answers > 0 || nowMs - Math.max(startedAtMs, state.sinceMs) <= this.#limits.quietAfterMs;
  }

  #paceOf(target: Target, nowMs: number): Pace {
    if (this.#needsAnswers(target, nowMs)) return "quick";
    return target.state.isProven ? 1 : this.#limits.quietIntervals;
  }

  #probe(target: Target, asks: boolean): void {
    const self = this.#self;
    if (!self) return;
    const { state, nonce, candidate } = target;
    const { fabric = [], underlay } = self;
    const sender = { from: self.name, to: candidate.node, addresses: fabric, asks };
    const greeter = firstOf(4, underlay);
    target.failure = undefined;
    this.#queues.spend(probeBytes);
    if (!state.isProven && greeter !== undefined) {
      // No route covers this path, so Linux treats the destination itself as the neighbour.
      const to = { source: greeter, destination: candidate.tunnelHop, nextHop: candidate.tunnelHop };
      const from = { link: vxlanDevice, ip: greeter };
      const lost = state.answeredAtMs !== undefined && !state.received && { lost: nonce };
      target.failure = this.#ports.send(from, to, { ...sender, kind: "greeting", ...lost });
    }
    const ip = firstOf(candidate.family, fabric);
    const destination = this.#addresses.get(addressKey(candidate));
    if (ip === undefined || destination === undefined) return;
    const { link, network, source, via } = candidate;
    const everyMs = (target.dueIn - this.#queues.interval) * this.#limits.probeEveryMs;
    const { received } = state;
    const isStale = received && this.#nowMs() - received.atMs > staleIntervals * this.#limits.probeEveryMs;
    const heard = received && { heard: received.nonce, ...(isStale && { isStale }) };
    const message: ProbeMessage = { ...sender, kind: "probe", network, nonce, everyMs, ...heard };
    target.failure ??= this.#ports.send({ link, ip }, { source, destination, nextHop: via }, message);
  }

  #update(target: Target, state: PathState): void {
    const hasChanged = state.isProven !== target.state.isProven;
    target.state = state;
    if (!hasChanged) return;
    const choice: PathChoice = { way: state.isProven ? "direct" : "vxlan", reason: this.#reason(target) };
    target.recorded = recordPath(target.recorded, choice, this.#options.clock.wallMs());
    this.#settle();
  }

  /** Notifies when the set of proven paths has changed. */
  #settle(): void {
    const proven = [...this.#targets].filter(([, { state }]) => state.isProven).map(([key]) => key);
    if (proven.length === this.#proven.size && proven.every((key) => this.#proven.has(key))) return;
    this.#proven = new Set(proven);
    this.#options.onChange();
  }
}

function placeOf(link: string, ip: Ip | undefined): ProbePlace[] {
  return ip === undefined ? [] : [{ link, ip }];
}

function addressKey({ node, family }: Pick<DirectCandidate, "node" | "family">): string {
  return `${family} ${node}`;
}
