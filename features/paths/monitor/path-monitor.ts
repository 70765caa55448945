/**
 * Probes every path of a node at a bounded rate. A probe is a TCP SYN between addresses of the two nodes' blocks, so it
 * takes the routes, tunnels and source rules of containers' packets. The other node's kernel answers it (nft/probes.ts).
 * The caller runs the intervals; an answer counts in the interval in which it is read.
 *
 * path-queues.ts decides which paths get probes in an interval, and states the cost.
 */
import type { Ip } from "../../../base/addr/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import { refusedErrno, type SynSocket, type Traffic } from "../../../kernel/index.ts";
import type { BudgetSource } from "../../../overlay/index.ts";
import { probeMarks, probePorts, specialAcks } from "../../../overlay/index.ts";
import { monitorLimits } from "./limits.ts";
import {
  type MonitoredFabric,
  type MonitoredPath,
  monitoredPaths,
  type PathEnds,
} from "./monitored-paths.ts";
import { PathCheck, type PathFault, smallProbeBytes } from "./path-check.ts";
import { PathQueues, type QueueName } from "./path-queues.ts";
import { PathUse } from "./path-use.ts";
import {
  type NeighbourSource,
  nextHopOf,
  type PinnedNeighbour,
  pinnedNeighbours,
} from "./pinned-neighbours.ts";

const { failingProbesMax, missedIntervalsMax, suppressedIntervalsMax, wantedIntervalsMax } = monitorLimits;

export interface MonitorOptions {
  readonly node: string;
  readonly socket: Pick<SynSocket, "send" | "resets">;
  readonly clock: Pick<Clock, "wallMs">;
  readonly budget: BudgetSource;
  /** Returns the reason why the other node cannot answer, if there is one. It is called only after missed answers. */
  readonly suppression: (path: MonitoredPath) => string | undefined;
  /** True if the node's packet filter refuses probes to the address for lack of a route. Never rejects. */
  readonly isUnassigned: (destination: Ip) => Promise<boolean>;
  /** Returns the largest packet that passes WireGuard according to the mesh; 0 if none does. */
  readonly meshBytes: (node: string) => number;
  readonly isRelayed: (node: string) => boolean;
  /** Called when a path begins or ceases to fail, or fails for another cause. */
  readonly onChange: (node: string) => void;
}

export type PathObservation = { readonly path: MonitoredPath } & (
  | { readonly state: "working" }
  | {
      readonly state: "failing";
      readonly fault: PathFault;
      readonly hasRoute: boolean;
      /** The permanent neighbour entry on which a silent path depends. */
      readonly pinned?: PinnedNeighbour;
    }
  | {
      readonly state: "unprobed";
      /** Undefined if the path has not had its turn yet. */
      readonly reason: string | undefined;
      /** The last fault of the path. It is reported again as soon as `reason` no longer applies. */
      readonly suspended?: PathFault;
    }
);

interface Target {
  path: MonitoredPath;
  check: PathCheck;
  /** Selects the block to probe. It advances after each answered interval, so the probes stay at a block that fails. */
  block: number;
  /** Why Linux did not send the probes of the last interval. */
  errno?: string | undefined;
  /** The reason why probes cannot be answered at present. While there is one, missed answers are no fault. */
  suppression: string | undefined;
  /** The interval from which the path has been suppressed. */
  suppressedSinceInterval?: number | undefined;
  /** The interval of the first miss, while answers are missing. */
  missedSinceInterval?: number | undefined;
  /**
   * The last fault of a path through WireGuard, until the next answer of full size. Unlike the check, it outlasts a
   * suppression, because the mesh may take longer to repair a path than the other node takes to reach a server again.
   */
  lastFault?: PathFault | undefined;
}

/** Missed intervals after which the monitor asks whether the other node can answer at all. A single miss is too common. */
const suppressAfterIntervals = 2;
/** A filter of the host's own packets stops probes, but not containers' packets, which are forwarded. It is no fault. */
const outputFiltered = `this host's firewall drops outgoing probes, TCP ${probePorts.port}`;

export class PathMonitor {
  readonly #options: MonitorOptions;
  readonly #ackBase: number;
  #targets = new Map<string, Target>();
  #byNode: ReadonlyMap<string, readonly Target[]> = new Map();
  readonly #queues: PathQueues<Target>;
  readonly #use = new PathUse();
  #remotes: MonitoredFabric["remotes"] = [];
  /** The nodes with a path that has recently begun to miss answers. */
  #suspected: ReadonlySet<string> = new Set();
  #intervals = 0;
  /** The targets that were probed in the current interval. `#awaited` finds them by the address that will answer. */
  #probed: Target[] = [];
  readonly #awaited = new Map<Ip, Target>();
  #pinned: ReadonlyMap<Ip | undefined, PinnedNeighbour> = new Map();
  #beganAtMs = 0;
  #probes = 0;

  constructor(options: MonitorOptions) {
    this.#options = options;
    this.#ackBase = probeMarks(options.node).ackBase;
    this.#queues = new PathQueues({
      budget: options.budget,
      isRelayed: options.isRelayed,
      probe: (target, isFullDue) => this.#probe(target, isFullDue),
    });
  }

  /** True while no path carries traffic or has recently begun to miss answers. */
  get isIdle(): boolean {
    return this.#use.isIdle && this.#suspected.size === 0;
  }

  /** See `DemandSource`. */
  isWanted(node: string): boolean {
    return this.#use.isBusy(node) || this.#suspected.has(node);
  }

  /** Probes since the start. */
  get probes(): number {
    return this.#probes;
  }

  *observations(): Generator<PathObservation> {
    for (const target of this.#targets.values()) {
      const { path, check, errno, suppression, lastFault } = target;
      const fault = faultOf(target);
      const pinned = isSilent(target) && this.#pinned.get(nextHopOf(path));
      if (fault)
        yield {
          path,
          state: "failing",
          fault,
          hasRoute: errno !== "EHOSTUNREACH" && errno !== "ENETUNREACH",
          ...(pinned && { pinned }),
        };
      else if (check.hasWorked) yield { path, state: "working" };
      else yield { path, state: "unprobed", reason: suppression, ...(lastFault && { suspended: lastFault }) };
    }
  }

  /** Yields the paths that answer, in an order that stays the same. */
  *answering(): Generator<MonitoredPath> {
    for (const { path, check } of this.#targets.values()) if (check.hasWorked && !check.fault) yield path;
  }

  /** Replaces the paths. Those that remain keep their state and their place. */
  follow(fabric: MonitoredFabric): void {
    this.#remotes = fabric.remotes;
    const gone = this.#targets;
    this.#targets = new Map();
    for (const path of monitoredPaths(fabric)) {
      const known = gone.get(path.key);
      const isKept = known !== undefined;
      const hasChanged = known?.path.backend !== path.backend || known.path.fullBytes !== path.fullBytes;
      const target = isKept ? Object.assign(known, { path }) : newTarget(path);
      this.#targets.set(path.key, target);
      if (isKept) gone.delete(path.key);
      else this.#enqueue(target);
      // Another backend or size has not been tested yet.
      if (isKept && hasChanged) this.#queues.hurry(target);
    }
    this.#byNode = Map.groupBy(this.#targets.values(), ({ path }) => path.remote.name);
    for (const target of gone.values()) {
      this.#queues.delete(target);
      if (faultOf(target)) this.#options.onChange(target.path.remote.name);
    }
    if (gone.size === 0) return;
    const isCurrent = (target: Target) => this.#targets.get(target.path.key) === target;
    this.#probed = this.#probed.filter(isCurrent);
    for (const [ip, target] of this.#awaited) if (!isCurrent(target)) this.#awaited.delete(ip);
  }

  /** Finds the busy paths, if a reading is due in this interval. @throws KERNEL_REFUSED, once per series of failures */
  async readTraffic(traffic: Pick<Traffic, "connections">): Promise<void> {
    const fitsOneInterval = this.#targets.size <= monitorLimits.busyPathsMax;
    await this.#use.read(traffic, this.#remotes, fitsOneInterval, (node) => {
      for (const target of this.#byNode.get(node) ?? []) this.#enqueue(target);
    });
  }

  /** Looks for permanent neighbour entries that may explain the silent paths. @throws KERNEL_REFUSED */
  async readNeighbours(kernel: NeighbourSource): Promise<void> {
    const hops = [...this.#queues.of("failing")]
      .filter(isSilent)
      .flatMap(({ path }) => nextHopOf(path) ?? []);
    const found = await pinnedNeighbours(kernel, [...new Set(hops)].slice(0, failingProbesMax));
    this.#pinned = new Map(found.map((entry) => [entry.ip, entry]));
  }

  /** Ends the current interval and begins the next. */
  tick(): void {
    const { socket, clock } = this.#options;
    for (const { source, ack } of socket.resets()) {
      const check = this.#awaited.get(source)?.check;
      if (ack - this.#ackBase === specialAcks.sample) check?.losses.answered();
      else if (ack - this.#ackBase !== specialAcks.invitation) check?.answered(ack - this.#ackBase);
    }
    for (const target of this.#probed) this.#conclude(target);
    this.#probed = [];
    this.#beganAtMs = clock.wallMs();
    this.#intervals++;
    for (const target of this.#queues.of("absent")) this.#reconsider(target);
    const troubled = [...this.#queues.of("suspect"), ...this.#queues.of("failing")];
    const recent = troubled.filter(
      ({ missedSinceInterval: since }) => since !== undefined && this.#intervals - since < wantedIntervalsMax,
    );
    this.#suspected = new Set(recent.map(({ path }) => path.remote.name));
    const left = this.#queues.tick(this.#byNode.size);
    const counted = this.#probed.filter(({ check }) => check.wantsSamples);
    for (const target of counted.slice(0, Math.max(0, left) / monitorLimits.lossSamples))
      this.#sample(target);
  }

  /** Returns the number of probes. */
  #probe(target: Target, isFullDue: boolean): number {
    const { path, check } = target;
    const sizes = check.begin(path.fullBytes, isFullDue || !path.ends);
    if (path.ends) this.#send(target, path.ends, sizes);
    else check.answered(this.#options.meshBytes(path.remote.name));
    this.#probed.push(target);
    return sizes.length;
  }

  /** Resumes the probes as soon as the other node should answer again. */
  #reconsider(target: Target): void {
    const suppression = this.#options.suppression(target.path);
    target.suppression = suppression;
    if (suppression !== undefined) return;
    target.suppressedSinceInterval = undefined;
    this.#enqueue(target);
    if (faultOf(target)) this.#options.onChange(target.path.remote.name);
  }

  #sample(target: Target): void {
    if (!target.path.ends) return;
    const sizes = Array.from({ length: monitorLimits.lossSamples }, () => smallProbeBytes);
    target.check.losses.begin(sizes.length);
    this.#send(target, target.path.ends, sizes, specialAcks.sample);
  }

  #send(target: Target, { source, destinations }: PathEnds, sizes: readonly number[], ack?: number): void {
    const destination = destinations[target.block % destinations.length] ?? source;
    const { window } = probeMarks(target.path.remote.name);
    this.#awaited.set(destination, target);
    target.errno = undefined;
    for (const bytes of sizes) {
      this.#queues.spend(target.path, bytes);
      try {
        this.#options.socket.send({
          source,
          destination,
          ...probePorts,
          window,
          bytes,
          ack: this.#ackBase + (ack ?? bytes),
        });
        this.#probes++;
      } catch (error) {
        target.errno = refusedErrno(error);
        if (target.errno === undefined) throw error;
      }
    }
    // EPERM can come from the host's firewall, or from our own table, which refuses an address that has no route.
    if (target.errno === "EPERM")
      detach(
        "judge a lost probe",
        this.#options.isUnassigned(destination).then((isUnassigned) => {
          if (isUnassigned && target.errno === "EPERM") target.errno = "EHOSTUNREACH";
        }),
      );
  }

  #conclude(target: Target): void {
    const { path, check } = target;
    const before = faultOf(target)?.cause;
    const wasSilent = target.missedSinceInterval !== undefined || target.suppression !== undefined;
    const hadWorked = check.hasWorked;
    check.end(intervalsMaxOf(target, this.#use.isBusy(path.remote.name)), this.#beganAtMs);
    if (check.missedIntervals === 0) target.block++;
    const keepsFault = path.backend === "wireguard" && check.missedIntervals > 0;
    target.lastFault = keepsFault ? (check.fault ?? target.lastFault) : undefined;
    const isSuspect =
      check.missedIntervals >= (target.suppression === undefined ? suppressAfterIntervals : 1);
    target.suppression = isSuspect ? this.#suppressionOf(target) : undefined;
    if (target.suppression !== undefined) target.check = new PathCheck();
    target.suppressedSinceInterval =
      target.suppression === undefined ? undefined : (target.suppressedSinceInterval ?? this.#intervals);
    const isMissing = check.missedIntervals > 0 && target.suppression === undefined;
    target.missedSinceInterval = isMissing ? (target.missedSinceInterval ?? this.#intervals) : undefined;
    this.#enqueue(target);
    // The paths to one node mostly fail and return together. A single miss is too common to say so.
    if (
      (hadWorked && check.missedIntervals === suppressAfterIntervals) ||
      (wasSilent && check.missedIntervals === 0)
    )
      for (const other of this.#byNode.get(path.remote.name) ?? []) {
        const isAlike =
          (other.suppression === undefined && other.check.missedIntervals === 0) ===
          (check.missedIntervals === 0);
        if (other !== target && !isAlike) this.#queues.hurry(other);
      }
    if (faultOf(target)?.cause !== before) this.#options.onChange(path.remote.name);
  }

  #suppressionOf({ path, check, errno }: Target): string | undefined {
    // While losses are counted, some probes were answered, so the firewall does not block them all.
    if (errno === "EPERM" && !check.losses.isCounting) return outputFiltered;
    const ipv4 = this.#targets.get(path.ipv4Key ?? "")?.check;
    // A node whose kernel has no IPv6 may still have a block of that family.
    const lacksIpv6 = !check.hasWorked && ipv4?.hasWorked && ipv4.missedIntervals < suppressAfterIntervals;
    return this.#options.suppression(path) ?? (lacksIpv6 ? "IPv6 is off on one of the two nodes" : undefined);
  }

  #enqueue(target: Target): void {
    this.#queues.place(target, this.#queueOf(target));
  }

  #queueOf(target: Target): QueueName {
    const { check, path, suppression, suppressedSinceInterval = this.#intervals } = target;
    if (faultOf(target)) return "failing";
    if (suppression !== undefined) {
      if (this.#intervals - suppressedSinceInterval < suppressedIntervalsMax) return "suppressed";
      return this.#options.suppression(path) === undefined ? "unanswerable" : "absent";
    }
    if (check.missedIntervals > 0 || check.losses.isCounting) return "suspect";
    if (!check.hasWorked) return "busy";
    if (!path.ends) return "mesh";
    return this.#use.isBusy(path.remote.name) ? "busy" : "idle";
  }
}

/** Returns the number of unanswered intervals after which the path fails. After a suppression, the path counts as a new one. */
function intervalsMaxOf({ path, check }: Target, isBusy: boolean): number {
  if (!check.hasWorked && path.remote.tunnel?.isVxlanClosed) return monitorLimits.handshakeIntervalsMax;
  // The mesh's probes stop while the other agent restarts, so their silence needs more time.
  if (!path.ends || !check.hasWorked) return monitorLimits.newPathIntervalsMax;
  const isChosen = path.backend === "direct" || path.remote.tunnel !== undefined;
  return missedIntervalsMax + (isChosen && !isBusy ? monitorLimits.wakeIntervals : 0);
}

function faultOf({ check, suppression, lastFault }: Target): PathFault | undefined {
  return check.fault ?? (suppression === undefined ? lastFault : undefined);
}

/** Returns true if Linux sends the probes, and none is answered. */
function isSilent(target: Target): boolean {
  const fault = faultOf(target);
  return fault?.cause === "silent" && fault.lossPercent === undefined && target.errno === undefined;
}

function newTarget(path: MonitoredPath): Target {
  return { path, check: new PathCheck(), block: 0, suppression: undefined };
}
