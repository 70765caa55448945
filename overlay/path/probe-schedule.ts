/**
 * The scheduler of all probers. Each target is in one queue, and the targets of a queue take turns. Pure.
 *
 * Always holds:
 * - A target is served at most once per interval.
 * - A queue is served until its share or the prober's part of the budget (probe-budget.ts) is spent. Its first target is served in
 *   any case, so no queue starves.
 */
import type { BudgetSource, Prober } from "./probe-budget.ts";

export interface Service<Target> {
  /** Maximum sum of the results of `probe`. The last target can exceed it. */
  readonly share: number;
  /** Probes the target, and returns the part of the share that this took. A target that takes none keeps its place. */
  readonly probe: (target: Target) => number;
  /** The oldest targets are served in every interval, instead of taking turns. */
  readonly keepsOrder?: boolean;
}

export class ProbeSchedule<Target, Queue extends string> {
  readonly #prober: Prober;
  readonly #budget: BudgetSource;
  readonly #queues = new Map<Queue, Set<Target>>();
  readonly #places = new Map<Target, { queue: Queue; servedIn: number }>();
  #interval = 0;
  #allowedBytes = 0;
  #spentBytes = 0;

  constructor(prober: Prober, budget: BudgetSource) {
    this.#prober = prober;
    this.#budget = budget;
  }

  /** The number of the current interval. */
  get interval(): number {
    return this.#interval;
  }

  /** The prober's part of the budget in this interval. */
  get allowedBytes(): number {
    return this.#allowedBytes;
  }

  get isSpent(): boolean {
    return this.#spentBytes >= this.#allowedBytes;
  }

  of(queue: Queue): ReadonlySet<Target> {
    return this.#queue(queue);
  }

  queueOf(target: Target): Queue | undefined {
    return this.#places.get(target)?.queue;
  }

  /** Returns the number of intervals since the target was served; infinite if it never was. */
  waitOf(target: Target): number {
    return this.#interval - (this.#places.get(target)?.servedIn ?? Number.NEGATIVE_INFINITY);
  }

  /** Moves a target to the end of another queue. In the same queue, it keeps its place. */
  place(target: Target, queue: Queue): void {
    const known = this.#places.get(target);
    if (known?.queue === queue) return;
    this.delete(target);
    this.#places.set(target, { queue, servedIn: known?.servedIn ?? Number.NEGATIVE_INFINITY });
    this.#queue(queue).add(target);
  }

  delete(target: Target): void {
    const queue = this.queueOf(target);
    if (queue !== undefined) this.#queue(queue).delete(target);
    this.#places.delete(target);
  }

  beginInterval(): void {
    this.#interval++;
    this.#allowedBytes = this.#budget.begin(this.#prober);
    this.#spentBytes = 0;
  }

  /** Charges a probe and its answer, as they are on the wire. */
  spend(bytes: number): void {
    this.#spentBytes += bytes;
    this.#budget.spend(this.#prober, bytes);
  }

  /** Returns the part of the share that was used. */
  serve(queue: Queue, service: Service<Target>): number {
    const targets = this.#queue(queue);
    let used = 0;
    for (const target of targets.values().take(targets.size)) {
      if (used >= service.share || (used > 0 && this.isSpent)) break;
      used += this.serveNow(target, service);
    }
    return used;
  }

  /** Serves one target out of turn, whatever the budget. */
  serveNow(target: Target, { probe, keepsOrder }: Omit<Service<Target>, "share">): number {
    if (this.waitOf(target) === 0) return 0;
    const used = probe(target);
    const place = this.#places.get(target);
    if (used === 0 || !place) return used;
    place.servedIn = this.#interval;
    if (!keepsOrder) toEnd(this.#queue(place.queue), target);
    return used;
  }

  #queue(name: Queue): Set<Target> {
    const queue = this.#queues.get(name) ?? new Set();
    this.#queues.set(name, queue);
    return queue;
  }
}

export function toEnd<Item>(queue: Set<Item>, item: Item): void {
  queue.delete(item);
  queue.add(item);
}

/** `quick`, or the minimum number of intervals between two probes of a target that rests. */
export type Pace = "quick" | number;

export const restLimits = {
  /** Other nodes up to which unused paths get their whole budget. In a larger fabric they wait anyway, and get half. */
  smallFabricNodesMax: 8,
  /** Other nodes up to which a path through a relay rests no longer than a direct one. */
  relayedNodesMax: 4,
} as const;

/** Returns the factor by which all unused paths rest longer than their budget requires. */
export function restFactor(otherNodes: number): number {
  return otherNodes > restLimits.smallFabricNodesMax ? 2 : 1;
}

/**
 * Returns the factor by which an unused path through a relay rests longer than a direct one. A relay forwards the probes
 * of all nodes, so its cost stays flat only if each node sends fewer in a larger fabric.
 */
export function relayedRestFactor(otherNodes: number): number {
  return Math.max(1, Math.ceil(otherNodes / restLimits.relayedNodesMax));
}
