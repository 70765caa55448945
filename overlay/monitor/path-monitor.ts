/**
 * Probes every path of a node at a bounded rate. A probe is a TCP SYN between addresses of the two nodes' blocks, so it
 * takes the routes, tunnels and source rules of containers' packets. The other node's kernel answers it (nft/probes.ts).
 * The caller runs the turns; an answer counts in the turn in which it is read.
 *
 * Each path is in one queue, and each queue has a share of a turn. A share that is not used goes to its neighbour.
 * - `suspect` paths have missed an answer. The oldest get every turn until they work or fail.
 * - `failing` paths take turns, so that a large outage hides no new one.
 * - `busy` paths carry traffic, and precede `idle` ones.
 *
 * Cost per turn: `workingPathsMax` probes, and about `doubtfulProbesMax` more during an outage, whatever the size of the fabric.
 */
import type { Ip } from "../../base/addr/index.ts";
import type { Clock } from "../../base/clock/index.ts";
import { refusedErrno, type SynSocket, type Traffic } from "../../kernel/index.ts";
import { probePorts } from "../path/path-prober.ts";
import { probeMarks, specialAcks } from "../path/probe-marks.ts";
import { busyNodes } from "./busy-nodes.ts";
import { monitorLimits } from "./limits.ts";
import {
  type MonitoredFabric,
  type MonitoredPath,
  monitoredPaths,
  type PathEnds,
} from "./monitored-paths.ts";
import { PathCheck, type PathFault, smallProbeBytes } from "./path-check.ts";
import {
  type NeighbourSource,
  nextHopOf,
  type PinnedNeighbour,
  pinnedNeighbours,
} from "./pinned-neighbours.ts";

const { workingPathsMax, idlePathsMin, doubtfulProbesMax, failingProbesMin, missedTurnsMax } = monitorLimits;

export interface MonitorOptions {
  readonly node: string;
  readonly socket: Pick<SynSocket, "send" | "resets">;
  readonly clock: Pick<Clock, "wallMs">;
  /** Returns the reason why the other node cannot answer, if there is one. It is called only after missed answers. */
  readonly excuse: (path: MonitoredPath) => string | undefined;
  /** True if the node's packet filter refuses probes to the address for lack of a route. Never rejects. */
  readonly isUnassigned: (destination: Ip) => Promise<boolean>;
  /** Returns the largest packet that passes WireGuard according to the mesh; 0 if none does. */
  readonly meshBytes: (node: string) => number;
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
  /** Selects the block to probe. It advances after each answered turn, so the probes stay at a block that fails. */
  block: number;
  /** Why Linux did not send the probes of the last turn. */
  errno?: string | undefined;
  /** The reason why probes cannot be answered at present. While there is one, missed answers are no fault. */
  excuse: string | undefined;
  /**
   * The last fault of a path through WireGuard, until the next answer of full size. Unlike the check, it outlasts an
   * excuse, because the mesh may take longer to repair a path than the other node takes to reach a server again.
   */
  lastFault?: PathFault | undefined;
}

type QueueName = "suspect" | "failing" | "busy" | "idle";

/** Missed turns after which the monitor asks whether the other node can answer at all. A single miss is too common. */
const excuseAfterTurns = 2;
/** A filter of the host's own packets stops probes, but not containers' packets, which are forwarded. It is no fault. */
const outputFiltered = `this host's firewall drops outgoing probes, TCP ${probePorts.port}`;

export class PathMonitor {
  readonly #options: MonitorOptions;
  readonly #ackBase: number;
  #targets = new Map<string, Target>();
  readonly #queues: Readonly<Record<QueueName, Set<Target>>> = {
    suspect: new Set(),
    failing: new Set(),
    busy: new Set(),
    idle: new Set(),
  };
  #remotes: MonitoredFabric["remotes"] = [];
  #busyNodes: ReadonlySet<string> = new Set();
  /** The targets that were probed in the current turn. `#awaited` finds them by the address that will answer. */
  #probed: Target[] = [];
  readonly #awaited = new Map<Ip, Target>();
  #pinned: ReadonlyMap<Ip | undefined, PinnedNeighbour> = new Map();
  #beganAtMs = 0;
  #probes = 0;

  constructor(options: MonitorOptions) {
    this.#options = options;
    this.#ackBase = probeMarks(options.node).ackBase;
  }

  /** Probes since the start. */
  get probes(): number {
    return this.#probes;
  }

  *observations(): Generator<PathObservation> {
    for (const target of this.#targets.values()) {
      const { path, check, errno, excuse, lastFault } = target;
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
      else yield { path, state: "unprobed", reason: excuse, ...(lastFault && { suspended: lastFault }) };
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
      const isKept = known !== undefined && canAnswer(known.path) === canAnswer(path);
      const target = isKept ? Object.assign(known, { path }) : newTarget(path);
      this.#targets.set(path.key, target);
      if (isKept) gone.delete(path.key);
      else if (canAnswer(path)) this.#enqueue(target);
    }
    for (const target of gone.values()) {
      for (const queue of Object.values(this.#queues)) queue.delete(target);
      if (faultOf(target)) this.#options.onChange(target.path.remote.name);
    }
    if (gone.size === 0) return;
    const isCurrent = (target: Target) => this.#targets.get(target.path.key) === target;
    this.#probed = this.#probed.filter(isCurrent);
    for (const [ip, target] of this.#awaited) if (!isCurrent(target)) this.#awaited.delete(ip);
  }

  /** Finds the busy paths, unless all paths fit into one turn. @throws KERNEL_REFUSED */
  async readTraffic(traffic: Pick<Traffic, "connections">): Promise<void> {
    if (this.#targets.size <= workingPathsMax) return;
    this.#busyNodes = await busyNodes(traffic.connections(), this.#remotes);
    const { busy, idle } = this.#queues;
    for (const target of [...busy, ...idle]) this.#enqueue(target);
  }

  /** Looks for permanent neighbour entries that may explain the silent paths. @throws KERNEL_REFUSED */
  async readNeighbours(kernel: NeighbourSource): Promise<void> {
    const hops = [...this.#queues.failing].filter(isSilent).flatMap(({ path }) => nextHopOf(path) ?? []);
    const found = await pinnedNeighbours(kernel, [...new Set(hops)].slice(0, failingProbesMin));
    this.#pinned = new Map(found.map((entry) => [entry.ip, entry]));
  }

  /** Ends the current turn and begins the next. */
  turn(): void {
    const { socket, clock } = this.#options;
    for (const { source, ack } of socket.resets()) {
      const check = this.#awaited.get(source)?.check;
      if (ack - this.#ackBase === specialAcks.sample) check?.losses.answered();
      else if (ack - this.#ackBase !== specialAcks.invitation) check?.answered(ack - this.#ackBase);
    }
    for (const target of this.#probed) this.#conclude(target);
    this.#probed = [];
    this.#beganAtMs = clock.wallMs();
    const { suspect, failing, busy, idle } = this.#queues;
    const doubtful = this.#probeFrom(
      suspect,
      doubtfulProbesMax - Math.min(failingProbesMin, failing.size * 3),
    );
    const left = doubtfulProbesMax - doubtful - this.#probeFrom(failing, doubtfulProbesMax - doubtful);
    const counted = this.#probed.filter(({ check }) => check.wantsSamples);
    for (const target of counted.slice(0, Math.max(0, left) / monitorLimits.lossSamples))
      this.#sample(target);
    const working = this.#probeFrom(busy, workingPathsMax - Math.min(idlePathsMin, idle.size));
    this.#probeFrom(idle, workingPathsMax - working);
  }

  /** Returns the number of probes sent. It can exceed `probesMax`, because the last path still gets all its probes. */
  #probeFrom(queue: ReadonlySet<Target>, probesMax: number): number {
    let probes = 0;
    for (const target of queue) {
      if (probes >= probesMax) break;
      const { path, check } = target;
      const sizes = check.begin(path.fullBytes);
      if (path.ends) this.#send(target, path.ends, sizes);
      else check.answered(this.#options.meshBytes(path.remote.name));
      this.#probed.push(target);
      probes += sizes.length;
    }
    return probes;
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
      void this.#options.isUnassigned(destination).then((isUnassigned) => {
        if (isUnassigned && target.errno === "EPERM") target.errno = "EHOSTUNREACH";
      });
  }

  #conclude(target: Target): void {
    const { path, check } = target;
    const before = faultOf(target)?.cause;
    check.end(turnsMaxOf(target), this.#beganAtMs);
    if (check.missedTurns === 0) target.block++;
    const keepsFault = path.backend === "wireguard" && check.missedTurns > 0;
    target.lastFault = keepsFault ? (check.fault ?? target.lastFault) : undefined;
    const isDoubtful = check.missedTurns >= (target.excuse === undefined ? excuseAfterTurns : 1);
    target.excuse = isDoubtful ? this.#excuseOf(target) : undefined;
    if (target.excuse !== undefined) target.check = new PathCheck();
    this.#enqueue(target, true);
    if (faultOf(target)?.cause !== before) this.#options.onChange(path.remote.name);
  }

  #excuseOf({ path, check, errno }: Target): string | undefined {
    // While losses are counted, some probes were answered, so the firewall does not block them all.
    if (errno === "EPERM" && !check.losses.isCounting) return outputFiltered;
    const ipv4 = this.#targets.get(path.ipv4Key ?? "")?.check;
    // A node whose kernel has no IPv6 may still have a block of that family.
    const lacksIpv6 = !check.hasWorked && ipv4?.hasWorked && ipv4.missedTurns < excuseAfterTurns;
    return this.#options.excuse(path) ?? (lacksIpv6 ? "IPv6 is off on one of the two nodes" : undefined);
  }

  /** Puts a target into the queue for its state. After its turn it goes to the end, but a suspect keeps its place. */
  #enqueue(target: Target, hadTurn = false): void {
    const name = this.#queueOf(target);
    for (const [each, queue] of Object.entries(this.#queues))
      if (each !== name || (hadTurn && name !== "suspect")) queue.delete(target);
    this.#queues[name].add(target);
  }

  #queueOf(target: Target): QueueName {
    const { check, path } = target;
    if (faultOf(target)) return "failing";
    if (check.missedTurns > 0 || check.losses.isCounting) return "suspect";
    return this.#busyNodes.has(path.remote.name) ? "busy" : "idle";
  }
}

/** Returns the number of unanswered turns after which the path fails. After an excuse, the path counts as a new one. */
function turnsMaxOf({ path, check }: Target): number {
  if (!check.hasWorked && path.remote.tunnel?.isVxlanClosed) return monitorLimits.handshakeTurnsMax;
  // The mesh's probes stop while the other agent restarts, so their silence needs more time.
  return path.ends && check.hasWorked ? missedTurnsMax : monitorLimits.newPathTurnsMax;
}

function faultOf({ check, excuse, lastFault }: Target): PathFault | undefined {
  return check.fault ?? (excuse === undefined ? lastFault : undefined);
}

/** Returns true if Linux sends the probes, and none is answered. */
function isSilent(target: Target): boolean {
  const fault = faultOf(target);
  return fault?.cause === "silent" && fault.lossPercent === undefined && target.errno === undefined;
}

function canAnswer({ ends, remote }: MonitoredPath): boolean {
  return ends === undefined || remote.answersProbes === true;
}

function newTarget(path: MonitoredPath): Target {
  const excuse = canAnswer(path) ? undefined : "its release answers no probes";
  return { path, check: new PathCheck(), block: 0, excuse };
}
