/**
 * Finds the container for which an engine requests an address. Unlike Docker 29, earlier engines do not send its name,
 * so the others are ruled out: the requester's lock is held for the whole request (moby, `containerStart` in
 * daemon/start.go and `ConnectToNetwork` in daemon/container_operations.go), and an inspection needs that lock. A
 * container whose inspection returns during the request is therefore not the requester.
 *
 * Invariant: a container is returned only if every other one is ruled out. A delay is never evidence;
 * it only ends the search.
 *
 * Cost: the lists of the running containers and of the network's stopped ones, and one inspection per stopped one. Only if a
 * wanted container remains, one inspection per running container outside of the network follows. While one of those is busy,
 * the lists are read again about three times per second.
 */
import type { Family } from "../../../base/addr/index.ts";
import { type Clock, waitAtMost } from "../../../base/clock/index.ts";
import {
  type ContainerFilter,
  type ListedContainer,
  type ListedNetwork,
  runningStates,
} from "../engine/listed-container.ts";
import type { EngineNetwork } from "../engine/network.ts";

export const requesterLimits = {
  /** Time without any answer after which several containers count as starting at once; longer on a slow engine. */
  lockedAfterMs: 300,
  /** Maximum wait for a running container that is busy, and could therefore be the one that requests an address. */
  busyContainerMs: 10_000,
  /** Concurrent inspections that look for the container that requests an address. */
  lockProbesMax: 16,
} as const;

/** All calls wait as long as the signal allows. @throws DOCKER_ENGINE_* */
export interface ContainerEngine {
  /** Resolves when the engine serves its API. */
  ping(signal: AbortSignal): Promise<void>;
  containers(filter: ContainerFilter, signal: AbortSignal): Promise<readonly ListedContainer[]>;
  /** Returns undefined if the id is unknown. */
  network(id: string, signal: AbortSignal): Promise<EngineNetwork | undefined>;
  /** Resolves when no start, stop or connection of the container is under way; true if it runs then. */
  settled(id: string, signal: AbortSignal): Promise<boolean>;
}

export interface RequesterSearch {
  readonly engine: ContainerEngine;
  readonly clock: Clock;
  /** Read during the request. */
  readonly network: EngineNetwork;
  /** The family of the requested address. */
  readonly family: Family;
  /** The search ends when no wanted container remains. */
  readonly isWanted: (container: ListedContainer) => boolean;
  /** True while the driver handles a call that belongs to the container's stop. */
  readonly isStopping: (id: string) => boolean;
  /** Called when a container is ruled out. */
  readonly onProgress: () => void;
  readonly signal: AbortSignal;
}

/** Returns the requester, or several containers that may be it, or none if it is not a wanted one. @throws DOCKER_ENGINE_* */
export async function findRequester(search: RequesterSearch): Promise<readonly ListedContainer[]> {
  const { clock, isWanted, signal } = search;
  const startMs = clock.monotonicMs();
  const candidates = await listCandidates(search);
  const quietMs = Math.max(requesterLimits.lockedAfterMs, 4 * (clock.monotonicMs() - startMs));
  const done = new AbortController();
  const locks = new LockProbes({ ...search, signal: AbortSignal.any([signal, done.signal]) }, quietMs);
  const isDecided = (left: readonly ListedContainer[]) => left.length <= 1 || !left.some(isWanted);
  // Containers that start in this network wait for this request. A running one is busy with something else, which ends.
  const mayBeDecided = (left: readonly ListedContainer[]) =>
    left.filter(({ isRunning }) => !isRunning).length <= 1 &&
    clock.monotonicMs() - startMs < requesterLimits.busyContainerMs;
  try {
    // Most requests are for new containers, so the few wanted ones are ruled out first.
    locks.probe(candidates.filter(isWanted));
    await locks.until((left) => left.length === 0, quietMs / 10);
    if (!locks.left().some(isWanted)) return [];
    locks.probe(candidates.filter((each) => !isWanted(each)));
    while (!(await locks.until(isDecided)) && mayBeDecided(locks.left()))
      locks.keepOnly(await listCandidates(search));
    return locks.left().some(isWanted) ? locks.left() : [];
  } finally {
    done.abort();
  }
}

/** The requester is in every such list, because its entry cannot change while it holds its lock. */
async function listCandidates({ engine, network, family, signal }: RequesterSearch) {
  const members = new Set(Object.values(network.endpointNames ?? {}));
  // Docker accepts the beginning of an id for a network.
  const keys = [
    network.name ?? network.id,
    ...Array.from(network.id, (_, at) => network.id.slice(0, at + 1)),
  ];
  const needsAddress = (each: ListedNetwork) =>
    each.keys.some((key) => keys.includes(key)) && !each.fixed.includes(family);
  const [stopped, running] = await Promise.all([
    engine.containers({ network: keys, status: ["created", "exited"] }, signal),
    engine.containers({ status: runningStates }, signal),
  ]);
  return [...stopped.filter(({ networks }) => networks.some(needsAddress)), ...running].filter(
    ({ name }) => !members.has(name),
  );
}

/** The containers that are not ruled out yet. One whose inspection fails stays among them. */
class LockProbes {
  readonly #search: RequesterSearch;
  readonly #quietMs: number;
  readonly #left = new Map<string, ListedContainer>();
  #answered = Promise.withResolvers<true>();

  constructor(search: RequesterSearch, quietMs: number) {
    this.#search = search;
    this.#quietMs = quietMs;
  }

  probe(containers: readonly ListedContainer[]): void {
    const { engine, onProgress, signal } = this.#search;
    for (const each of containers) this.#left.set(each.id, each);
    const queue = containers.values();
    const work = async () => {
      for (const each of queue) {
        await engine.settled(each.id, signal);
        this.#left.delete(each.id);
        onProgress();
        // With many containers left, a look at all of them after each answer would cost their square.
        if (this.#left.size <= requesterLimits.lockProbesMax) this.#answered.resolve(true);
      }
    };
    for (let at = 0; at < requesterLimits.lockProbesMax; at++) work().catch(() => undefined);
  }

  /** Rules out all others, and takes the newer entries of those that remain. */
  keepOnly(containers: readonly ListedContainer[]): void {
    const remaining = containers.filter(({ id }) => this.#left.has(id));
    this.#left.clear();
    for (const each of remaining) this.#left.set(each.id, each);
  }

  left(): readonly ListedContainer[] {
    for (const id of this.#left.keys()) if (this.#search.isStopping(id)) this.#left.delete(id);
    return [...this.#left.values()];
  }

  /** Returns false when no inspection has ended for a while, although the engine answers other requests. */
  async until(
    isDone: (left: readonly ListedContainer[]) => boolean,
    quietMs = this.#quietMs,
  ): Promise<boolean> {
    const { engine, clock, signal } = this.#search;
    while (!isDone(this.left())) {
      this.#answered = Promise.withResolvers();
      const before = this.#left.size;
      if ((await waitAtMost(clock, quietMs, this.#answered.promise)) || this.#left.size !== before) continue;
      await engine.ping(signal);
      if (this.#left.size === before) return isDone(this.left());
    }
    return true;
  }
}
