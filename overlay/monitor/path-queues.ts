/**
 * Decides which paths get probes in a turn, and of which size. Pure. Each path is in one queue, and each queue has a
 * fixed share of a turn. After its turn a path goes to the end of its queue, but a suspect keeps its place.
 *
 * - `suspect` paths have missed an answer. The oldest get every turn until they work or fail.
 * - `failing` paths take turns, so that a large outage hides no new one. `excused` ones, which have recently fallen
 *   silent for a known reason, get a small part of that share.
 * - `busy` paths carry traffic or are new. They get a probe in every turn, and most of those are small.
 * - `idle` paths share `idleBytesPerTurn`. Small probes come first, and the remaining bytes are saved for those of full
 *   size. `unanswerable` paths, such as those of IPv6 to a host without it, get only the latter.
 * - `mesh` paths send nothing of their own, and `absent` ones wait for their node.
 *
 * Cost per turn, whatever the size of the fabric: `idleBytesPerTurn` on an idle node, at most `busyPathsMax` more probes
 * with traffic, and about `doubtfulProbesMax` more at the beginning of an outage.
 */
import { relayedRestFactor, restFactor } from "../path/probe-schedule.ts";
import { monitorLimits } from "./limits.ts";
import type { MonitoredPath } from "./monitored-paths.ts";
import { smallProbeBytes } from "./path-check.ts";

const { doubtfulProbesMax, failingProbesMax, busyPathsMax, idlePathsMax, idleBytesPerTurn } = monitorLimits;
const ethernetHeaderBytes = 14;

export type QueueName =
  | "suspect"
  | "failing"
  | "excused"
  | "busy"
  | "idle"
  | "unanswerable"
  | "mesh"
  | "absent";

export interface QueueOptions<Target> {
  readonly isRelayed: (node: string) => boolean;
  /** Sends the probes of one path, and returns their number. */
  readonly probe: (target: Target, isFullDue: boolean) => number;
}

interface Place {
  queue: QueueName;
  probedTurn: number;
  /** The last turn with a probe of full size. */
  fullTurn: number;
  /** Turns that a relayed path has passed on, for each size of probe. */
  readonly passed: { small: number; full: number };
}

export class PathQueues<Target extends { readonly path: MonitoredPath }> {
  readonly #options: QueueOptions<Target>;
  readonly #queues = new Map<QueueName, Set<Target>>();
  readonly #places = new Map<Target, Place>();
  /** The idle and the unanswerable paths, in the order of their probes of full size. */
  readonly #awaitingFull = new Set<Target>();
  readonly #hurried = new Set<Target>();
  #savedBytes = 0;
  #turn = 0;

  constructor(options: QueueOptions<Target>) {
    this.#options = options;
  }

  of(name: QueueName): ReadonlySet<Target> {
    return this.#queue(name);
  }

  /** Moves a path to the end of another queue. In the same queue, it keeps its place. */
  place(target: Target, queue: QueueName): void {
    const known = this.#places.get(target);
    if (known?.queue === queue) return;
    if (known) this.#queue(known.queue).delete(target);
    this.#places.set(target, { ...this.#placeOf(target), queue });
    this.#queue(queue).add(target);
    if (queue === "idle" || queue === "unanswerable") this.#awaitingFull.add(target);
    else this.#awaitingFull.delete(target);
  }

  /** Gives a path a probe of full size in one of the next turns, within the share of the busy paths. */
  hurry(target: Target): void {
    if (this.#places.has(target)) this.#hurried.add(target);
  }

  delete(target: Target): void {
    for (const each of [...this.#queues.values(), this.#places, this.#awaitingFull, this.#hurried])
      each.delete(target);
  }

  /** Probes the paths whose turn it is. Returns the unused part of `doubtfulProbesMax`. */
  turn(otherNodes: number): number {
    this.#turn++;
    const suspect = this.#probeFrom("suspect", doubtfulProbesMax - failingProbesMax, () => true);
    let failing = this.#probeFrom("failing", failingProbesMax, () => false);
    failing += this.#probeFrom(
      "excused",
      Math.min(monitorLimits.excusedProbesMax, failingProbesMax - failing),
      () => true,
    );
    let hurried = 0;
    for (const target of this.#hurried.values().take(busyPathsMax / 2)) {
      this.#hurried.delete(target);
      hurried += this.#probe(target, true);
    }
    const { busyFullProbes, fullTurnsMin, fullTurnsMax, meshPathsMax } = monitorLimits;
    const fullTurns = Math.min(fullTurnsMax, Math.max(fullTurnsMin, this.of("busy").size / busyFullProbes));
    this.#probeFrom("busy", busyPathsMax - hurried, ({ fullTurn }) => this.#turn - fullTurn >= fullTurns);
    this.#probeFrom("mesh", meshPathsMax, () => true);
    if (this.#turn % restFactor(otherNodes) === 0) this.#probeIdle(relayedRestFactor(otherNodes));
    return doubtfulProbesMax - suspect - failing;
  }

  /** Returns the number of probes sent. It can exceed `probesMax`, because the last path still gets all its probes. */
  #probeFrom(name: QueueName, probesMax: number, isFullDue: (place: Place) => boolean): number {
    const queue = this.#queue(name);
    let probes = 0;
    for (const target of [...queue.values().take(Math.max(0, probesMax))]) {
      if (probes >= probesMax) break;
      probes += this.#probe(target, isFullDue(this.#placeOf(target)));
      if (name !== "suspect") toEnd(queue, target);
    }
    return probes;
  }

  #probeIdle(relayedFactor: number): void {
    const idle = this.#queue("idle");
    const small = [...idle.values().take(idlePathsMax)];
    this.#savedBytes += small.reduce<number>(
      (left, { path }) => left - costOf(path, smallProbeBytes),
      idleBytesPerTurn,
    );
    const [full] = this.#awaitingFull;
    if (!full) this.#savedBytes = 0;
    else if (this.#savedBytes >= costOf(full.path, full.path.fullBytes)) {
      this.#savedBytes = Math.min(
        idleBytesPerTurn,
        this.#savedBytes - costOf(full.path, full.path.fullBytes),
      );
      toEnd(this.#awaitingFull, full);
      if (this.#takesTurn(full, "full", relayedFactor)) this.#probe(full, true);
    }
    for (const target of small) {
      toEnd(idle, target);
      if (this.#takesTurn(target, "small", relayedFactor)) this.#probe(target, false);
    }
  }

  #takesTurn(target: Target, size: keyof Place["passed"], relayedFactor: number): boolean {
    const { backend, remote } = target.path;
    if (backend !== "wireguard" || !this.#options.isRelayed(remote.name)) return true;
    const { passed } = this.#placeOf(target);
    passed[size] = (passed[size] + 1) % relayedFactor;
    return passed[size] === 0;
  }

  /** A path is probed at most once per turn. */
  #probe(target: Target, isFullDue: boolean): number {
    const place = this.#placeOf(target);
    if (place.probedTurn === this.#turn) return 0;
    place.probedTurn = this.#turn;
    if (isFullDue) place.fullTurn = this.#turn;
    return this.#options.probe(target, isFullDue);
  }

  #placeOf(target: Target): Place {
    return (
      this.#places.get(target) ?? { queue: "busy", probedTurn: 0, fullTurn: 0, passed: { small: 0, full: 0 } }
    );
  }

  #queue(name: QueueName): Set<Target> {
    const queue = this.#queues.get(name) ?? new Set();
    this.#queues.set(name, queue);
    return queue;
  }
}

function toEnd<Item>(queue: Set<Item>, item: Item): void {
  queue.delete(item);
  queue.add(item);
}

/** Returns the bytes of a probe and its answer on the wire. A node answers about as many probes as it sends. */
function costOf({ overheadBytes }: MonitoredPath, bytes: number): number {
  return bytes + smallProbeBytes + 2 * (overheadBytes + ethernetHeaderBytes);
}
