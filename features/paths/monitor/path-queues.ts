/**
 * The monitor's queues in the schedule (path/probe-schedule.ts): their shares of an interval, and the sizes of their probes. Pure.
 *
 * - `suspect` paths have missed an answer. The oldest get every interval until they work or fail.
 * - `failing` paths take turns, so that a large outage hides no new one. `suppressed` ones, which have recently fallen
 *   silent for a known reason, get a small part of that share.
 * - `busy` paths carry traffic or are new. They get a probe in every interval, and most of those are small.
 * - `idle` paths share `idleBytesPerInterval`. Small probes come first, and the remaining bytes are saved for those of full
 *   size. `unanswerable` paths, such as those of IPv6 to a host without it, get only the latter.
 * - `mesh` paths send nothing of their own, and `absent` ones wait for their node.
 *
 * Cost per interval, whatever the size of the fabric: `idleBytesPerInterval` on an idle node, at most `busyPathsMax` more probes
 * with traffic, and about `suspectProbesMax` more at the beginning of an outage.
 */
import type { BudgetSource } from "../../../overlay/index.ts";
import { ProbeSchedule, relayedRestFactor, restFactor, toEnd } from "../../../overlay/index.ts";
import { monitorLimits } from "./limits.ts";
import type { MonitoredPath } from "./monitored-paths.ts";
import { smallProbeBytes } from "./path-check.ts";

const { suspectProbesMax, failingProbesMax, busyPathsMax, idlePathsMax, idleBytesPerInterval } =
  monitorLimits;
const ethernetHeaderBytes = 14;

export type QueueName =
  "suspect" | "failing" | "suppressed" | "busy" | "idle" | "unanswerable" | "mesh" | "absent";

export interface QueueOptions<Target> {
  readonly budget: BudgetSource;
  readonly isRelayed: (node: string) => boolean;
  /** Sends the probes of one path, and returns their number. */
  readonly probe: (target: Target, isFullDue: boolean) => number;
}

interface History {
  /** The last interval with a probe of full size. */
  fullIn: number;
  /** Probes of each size that a relayed path has skipped. */
  readonly skipped: { small: number; full: number };
}

export class PathQueues<Target extends { readonly path: MonitoredPath }> {
  readonly #options: QueueOptions<Target>;
  readonly #schedule: ProbeSchedule<Target, QueueName>;
  readonly #histories = new WeakMap<Target, History>();
  /** The idle and the unanswerable paths, in the order of their probes of full size. */
  readonly #awaitingFull = new Set<Target>();
  readonly #hurried = new Set<Target>();
  #savedBytes = 0;

  constructor(options: QueueOptions<Target>) {
    this.#options = options;
    this.#schedule = new ProbeSchedule("monitor", options.budget);
  }

  of(name: QueueName): ReadonlySet<Target> {
    return this.#schedule.of(name);
  }

  place(target: Target, queue: QueueName): void {
    this.#schedule.place(target, queue);
    if (queue === "idle" || queue === "unanswerable") this.#awaitingFull.add(target);
    else this.#awaitingFull.delete(target);
  }

  /** Gives a path a probe of full size in one of the next intervals, within the share of the busy paths. */
  hurry(target: Target): void {
    if (this.#schedule.queueOf(target)) this.#hurried.add(target);
  }

  delete(target: Target): void {
    for (const each of [this.#schedule, this.#awaitingFull, this.#hurried]) each.delete(target);
  }

  /** Charges a probe of this size to the node's budget. */
  spend(path: MonitoredPath, bytes: number): void {
    this.#schedule.spend(costOf(path, bytes));
  }

  /** Probes the paths that are due. Returns the unused part of `suspectProbesMax`. */
  tick(otherNodes: number): number {
    const schedule = this.#schedule;
    const { suppressedProbesMax, busyFullProbes, fullIntervalsMin, fullIntervalsMax, meshPathsMax } =
      monitorLimits;
    const full = (target: Target) => this.#probe(target, true);
    const small = (target: Target) => this.#probe(target, false);
    schedule.beginInterval();
    const share = suspectProbesMax - failingProbesMax;
    const suspect = schedule.serve("suspect", { share, probe: full, keepsOrder: true });
    let failing = schedule.serve("failing", { share: failingProbesMax, probe: small });
    const suppressed = Math.min(suppressedProbesMax, failingProbesMax - failing);
    failing += schedule.serve("suppressed", { share: suppressed, probe: full });
    let hurried = 0;
    for (const target of this.#hurried.values().take(busyPathsMax / 2)) {
      if (hurried > 0 && schedule.isSpent) break;
      this.#hurried.delete(target);
      hurried += schedule.serveNow(target, { probe: full, keepsOrder: true });
    }
    const fullEvery = Math.min(
      fullIntervalsMax,
      Math.max(fullIntervalsMin, this.of("busy").size / busyFullProbes),
    );
    const busy = (target: Target) =>
      this.#probe(target, schedule.interval - this.#historyOf(target).fullIn >= fullEvery);
    schedule.serve("busy", { share: busyPathsMax - hurried, probe: busy });
    schedule.serve("mesh", { share: meshPathsMax, probe: full });
    if (schedule.interval % restFactor(otherNodes) === 0) this.#probeIdle(relayedRestFactor(otherNodes));
    return schedule.isSpent ? 0 : suspectProbesMax - suspect - failing;
  }

  #probeIdle(relayedFactor: number): void {
    const probe = (size: keyof History["skipped"]) => (target: Target) =>
      this.#isSkipped(target, size, relayedFactor) ? 1 : this.#probe(target, size === "full");
    this.#savedBytes += this.of("idle")
      .values()
      .take(idlePathsMax)
      .reduce<number>((left, { path }) => left - costOf(path, smallProbeBytes), idleBytesPerInterval);
    const [full] = this.#awaitingFull;
    const fullBytes = full ? costOf(full.path, full.path.fullBytes) : 0;
    if (!full) this.#savedBytes = 0;
    else if (this.#savedBytes >= fullBytes) {
      this.#savedBytes = Math.min(idleBytesPerInterval, this.#savedBytes - fullBytes);
      toEnd(this.#awaitingFull, full);
      this.#schedule.serveNow(full, { probe: probe("full"), keepsOrder: true });
    }
    this.#schedule.serve("idle", { share: idlePathsMax, probe: probe("small") });
  }

  #isSkipped(target: Target, size: keyof History["skipped"], relayedFactor: number): boolean {
    const { backend, remote } = target.path;
    if (backend !== "wireguard" || !this.#options.isRelayed(remote.name)) return false;
    const { skipped } = this.#historyOf(target);
    skipped[size] = (skipped[size] + 1) % relayedFactor;
    return skipped[size] !== 0;
  }

  #probe(target: Target, isFullDue: boolean): number {
    if (isFullDue) this.#historyOf(target).fullIn = this.#schedule.interval;
    return this.#options.probe(target, isFullDue);
  }

  #historyOf(target: Target): History {
    const history = this.#histories.get(target) ?? { fullIn: 0, skipped: { small: 0, full: 0 } };
    this.#histories.set(target, history);
    return history;
  }
}

/** Returns the bytes of a probe and its answer on the wire. A node answers about as many probes as it sends. */
function costOf({ overheadBytes }: MonitoredPath, bytes: number): number {
  return bytes + smallProbeBytes + 2 * (overheadBytes + ethernetHeaderBytes);
}
