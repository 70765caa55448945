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
 * Cost: one packet per node, network and family every `probeEveryMs`, and at most `probesPerSecondMax` packets
 * per second however many nodes share the link. Beyond that limit each node is probed less often, and a lost
 * path is noticed later.
 */
import { randomBytes } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { type Family, familyOf, type Ip } from "../../base/addr/index.ts";
import type { Clock, Timer } from "../../base/clock/index.ts";
import type { Kernel, Link } from "../../kernel/index.ts";
import type { FabricSelf } from "../desired.ts";
import { vxlanDevice } from "../entry/ownership.ts";
import { firstOf } from "../underlay.ts";
import { type PathChoice, type PathWithHistory, recordPath } from "./path-history.ts";
import { afterPacket, afterSilence, newPathState, type PathState, pathStateDefaults } from "./path-state.ts";
import { decodeProbe, encodeProbe, type ProbeMessage } from "./probe-message.ts";
import { type ProbePlace, ProbePorts } from "./probe-ports.ts";

export const pathDefaults = {
  ...pathStateDefaults,
  /** Interval of probes to a node on the same link. */
  probeEveryMs: 1000,
  /** Probes per second; with more nodes the interval grows. */
  probesPerSecondMax: 100,
  /** Time without an answer after which a node gets fewer probes. */
  quietAfterMs: 30_000,
  /** Such a node gets one probe in this many turns. */
  quietTurns: 10,
};

export type PathLimits = Readonly<typeof pathDefaults>;

const unproven: PathChoice = { way: "vxlan", reason: "the direct path is not proven yet" };
const assumed: PathChoice = { way: "direct", reason: "its release routes directly without probes" };
export const probePorts = { sourcePort: 7273, port: 7272 } as const;
const protocol = { ...probePorts, encode: encodeProbe, decode: decodeProbe };

/** Minimum time between two turns, because a wake-up costs more than a packet. */
const tickMinMs = 100;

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
  /** The other node's release uses this path without proof, so this node must too. */
  readonly lacksProbes?: true;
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
  readonly limits?: Partial<PathLimits>;
  /** Called when `proven` has changed. */
  readonly onChange: () => void;
}

interface Target {
  readonly candidate: DirectCandidate;
  readonly nonce: string;
  readonly startedAtMs: number;
  state: PathState;
  /** In use without proof: while the node lacks probes, and after its upgrade until its VXLAN device works. */
  isAssumed: boolean;
  turns: number;
  recorded: PathWithHistory;
  /** Why the last probe was not sent. */
  failure?: string | undefined;
}

export class PathProber {
  readonly #options: PathProberOptions;
  readonly #limits: PathLimits;
  readonly #ports: ProbePorts<ProbeMessage>;
  readonly #targets = new Map<string, Target>();
  /** Addresses on which the other nodes listen, by `addressKey`. */
  readonly #addresses = new Map<string, Ip>();
  #self: FabricSelf | undefined;
  #candidates: readonly DirectCandidate[] = [];
  #proven: ReadonlySet<string> = new Set();
  #queue: string[] = [];
  #timer: Timer | undefined;
  #dueMs = 0;
  #stalledMs = 0;

  constructor(options: PathProberOptions) {
    this.#options = options;
    this.#limits = { ...pathDefaults, ...options.limits };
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
    this.#targets.clear();
    this.#proven = new Set();
  }

  report(countMax: number): PathReport[] {
    const targets = this.#targets.values().take(countMax);
    return [...targets].map((target) => {
      const { node, network, family } = target.candidate;
      return { node, network, family, ...target.recorded, reason: this.#reason(target) };
    });
  }

  #reason({ candidate, state, failure, isAssumed }: Target): string {
    if (isAssumed) return assumed.reason;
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
    for (const key of this.#targets.keys()) if (!desired.has(key)) this.#targets.delete(key);
    for (const [key, candidate] of desired) {
      const known = this.#targets.get(key)?.candidate;
      if (known && isDeepStrictEqual(known, candidate)) continue;
      const nonce = randomBytes(8).toString("hex");
      const state = newPathState(this.#limits, nowMs);
      const isAssumed = candidate.lacksProbes ?? this.#targets.get(key)?.isAssumed ?? false;
      const recorded = recordPath(undefined, isAssumed ? assumed : unproven, this.#options.clock.wallMs());
      this.#targets.set(key, { candidate, nonce, startedAtMs: nowMs, state, isAssumed, turns: 0, recorded });
    }
    const nodes = new Set(this.#candidates.map(addressKey));
    for (const key of this.#addresses.keys()) if (!nodes.has(key)) this.#addresses.delete(key);
    this.#settle();
  }

  #receive(message: ProbeMessage, family: Family): void {
    const { from: node } = message;
    if (message.to !== this.#self?.name) return;
    if (this.#candidates.some((candidate) => candidate.node === node))
      for (const ip of message.addresses) this.#addresses.set(addressKey({ node, family: familyOf(ip) }), ip);
    if (message.kind === "greeting") {
      this.#endAssumption(node);
      return;
    }
    const target = this.#targets.get(pathKey({ node, network: message.network, family }));
    if (!target) return;
    this.#update(target, afterPacket(target.state, message, target.nonce, this.#limits, this.#nowMs()));
  }

  /** A greeting comes through the tunnel, so the tunnel to that node works. */
  #endAssumption(node: string): void {
    for (const target of this.#targets.values()) {
      if (!target.isAssumed || target.candidate.node !== node || target.candidate.lacksProbes) continue;
      target.isAssumed = false;
      target.recorded = recordPath(target.recorded, unproven, this.#options.clock.wallMs());
      this.#settle();
    }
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
    this.#stalledMs += Math.max(0, this.#nowMs() - this.#dueMs);
    const count = this.#targets.size;
    if (count === 0) return;
    const { probeEveryMs, probesPerSecondMax, quietTurns } = this.#limits;
    const everyMs = Math.max(probeEveryMs, (count * 1000) / probesPerSecondMax);
    const tickMs = Math.max(tickMinMs, everyMs / count);
    const nowMs = this.#nowMs();
    for (let due = Math.ceil((count * tickMs) / everyMs); due > 0; due--) {
      if (this.#queue.length === 0) this.#queue = [...this.#targets.keys()];
      const target = this.#targets.get(this.#queue.pop() ?? "");
      if (!target) continue;
      this.#update(target, afterSilence(target.state, this.#limits, nowMs));
      const turns = this.#isQuiet(target, nowMs) ? quietTurns : 1;
      if (target.turns++ % turns === 0) this.#probe(target, everyMs * turns);
    }
    this.#schedule(tickMs);
  }

  #isQuiet({ state, startedAtMs }: Target, nowMs: number): boolean {
    return (
      state.received === undefined && nowMs - Math.max(startedAtMs, state.sinceMs) > this.#limits.quietAfterMs
    );
  }

  #probe(target: Target, everyMs: number): void {
    const self = this.#self;
    if (!self) return;
    const { state, nonce, candidate } = target;
    const { fabric = [], underlay } = self;
    const sender = { from: self.name, to: candidate.node, addresses: fabric };
    const greeter = firstOf(4, underlay);
    target.failure = undefined;
    if (!state.isProven && greeter !== undefined) {
      // No route covers this path, so Linux treats the destination itself as the neighbour.
      const to = { source: greeter, destination: candidate.tunnelHop, nextHop: candidate.tunnelHop };
      const from = { link: vxlanDevice, ip: greeter };
      target.failure = this.#ports.send(from, to, { ...sender, kind: "greeting" });
    }
    const ip = firstOf(candidate.family, fabric);
    const destination = this.#addresses.get(addressKey(candidate));
    if (ip === undefined || destination === undefined) return;
    const { link, network, source, via } = candidate;
    const heard = state.received ? { heard: state.received.nonce } : {};
    const message: ProbeMessage = { ...sender, kind: "probe", network, nonce, everyMs, ...heard };
    target.failure ??= this.#ports.send({ link, ip }, { source, destination, nextHop: via }, message);
  }

  #update(target: Target, state: PathState): void {
    const hasChanged = state.isProven !== target.state.isProven;
    target.state = state;
    if (!hasChanged || target.candidate.lacksProbes) return;
    target.isAssumed = false;
    const choice: PathChoice = { way: state.isProven ? "direct" : "vxlan", reason: this.#reason(target) };
    target.recorded = recordPath(target.recorded, choice, this.#options.clock.wallMs());
    this.#settle();
  }

  /** Notifies when the set of proven paths has changed. */
  #settle(): void {
    const proven = [...this.#targets]
      .filter(([, { state, isAssumed }]) => state.isProven || isAssumed)
      .map(([key]) => key);
    if (proven.length === this.#proven.size && proven.every((key) => this.#proven.has(key))) return;
    this.#proven = new Set(proven);
    this.#options.onChange();
  }
}

function placeOf(link: string, ip: Ip | undefined): ProbePlace[] {
  return ip === undefined ? [] : [{ link, ip }];
}

export function pathKey({
  node,
  network,
  family,
}: Pick<DirectCandidate, "node" | "network" | "family">): string {
  return `${family} ${node} ${network}`;
}

function addressKey({ node, family }: Pick<DirectCandidate, "node" | "family">): string {
  return `${family} ${node}`;
}
