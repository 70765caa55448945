/**
 * Removes objects that Docker no longer knows. Engines log a failed Leave, DeleteEndpoint, DeleteNetwork or
 * ReleaseAddress and continue, and after a crash they may not call at all. Each round compares with the
 * engine's own lists. It runs outside every handler, because engines call plugins before their API is
 * available.
 *
 * An object is collected only if the engine does not list it, it existed before the round, and it has been
 * missing for `graceMs` without interruption. Without a reply of the engine, only an endpoint without interface
 * whose address Docker has released is collected. Collected addresses go into quarantine like all others.
 */
import type { Ip } from "../../../base/addr/index.ts";
import { type Clock, every, type Timer } from "../../../base/clock/index.ts";
import { isFabricError } from "../../../base/errors/index.ts";
import { isDockerOwner } from "../../../plugins/index.ts";
import { type EngineNetwork, swarmDriverName } from "../engine/network.ts";
import type { AddressDriver } from "./address-driver.ts";
import type { DockerAddresses, FabricPlan } from "./fabric-plan.ts";
import type { DockerJournal } from "./journal.ts";
import type { KeptAddresses } from "./kept-addresses.ts";
import type { NetworkDriver } from "./network-driver.ts";
import type { DockerEndpoint, DockerNetwork } from "./records.ts";

export const collectorLimits = {
  /** Interval between two comparisons with the engine; a third of `--docker-grace`. */
  intervalMs: 10_000,
  /** Time after which something that the engine does not have is removed (`--docker-grace`). */
  graceMs: 30_000,
};

export type CollectorLimits = Readonly<typeof collectorLimits>;

export interface CollectReport {
  readonly endpoints: readonly string[];
  readonly networks: readonly string[];
  readonly pools: readonly string[];
  readonly addresses: readonly Ip[];
  /** Fabric networks that were created for Docker networks which no longer exist. */
  readonly retired: readonly string[];
  readonly errors: readonly unknown[];
}

const nothingCollected: CollectReport = {
  endpoints: [],
  networks: [],
  pools: [],
  addresses: [],
  retired: [],
  errors: [],
};

/** The engine's own state. */
export interface DockerEngine {
  /** Networks whose driver or IPAM driver has the name. @throws DOCKER_ENGINE_UNREACHABLE, DOCKER_ENGINE_ANSWER */
  networks(driver: string): Promise<readonly EngineNetwork[]>;
}

export interface CollectorOptions {
  readonly journal: DockerJournal;
  readonly networks: NetworkDriver;
  readonly addresses: AddressDriver;
  readonly kept?: Pick<KeptAddresses, "learn" | "orphans">;
  readonly leases: DockerAddresses;
  readonly plan: FabricPlan;
  /** Absent: no engine is queried. */
  readonly engine?: DockerEngine;
  readonly clock: Clock;
  /** Docker's name for Heddle's network driver and IPAM driver. */
  readonly driver: string;
  /** True when the endpoint's interface is gone. */
  readonly isDead: (endpoint: DockerEndpoint) => Promise<boolean>;
  readonly onCollected: (report: CollectReport) => void;
  readonly limits?: Partial<CollectorLimits>;
}

interface Known {
  readonly networks: ReadonlySet<string>;
  readonly endpoints: ReadonlySet<string>;
  readonly addresses: ReadonlySet<Ip>;
  /** True if another driver uses addresses from Heddle's IPAM driver. */
  readonly lendsAddresses: boolean;
}

export class Collector {
  readonly #options: CollectorOptions;
  readonly #limits: CollectorLimits;
  /** Time since which each object has been missing at the engine. */
  readonly #missingSinceMs = new Map<string, number>();
  #timer: Timer | undefined;
  #round: Promise<unknown> = Promise.resolve();

  constructor(options: CollectorOptions) {
    this.#options = options;
    this.#limits = { ...collectorLimits, ...options.limits };
  }

  start(): void {
    const { clock, onCollected } = this.#options;
    const report = (error: unknown) => onCollected({ ...nothingCollected, errors: [error] });
    this.#timer = every(this.#limits.intervalMs, clock, () => this.collectNow().catch(report));
  }

  async stop(): Promise<void> {
    this.#timer?.cancel();
    await this.#round;
  }

  /** Runs one round, after the current one if there is one. */
  collectNow(): Promise<CollectReport> {
    const round = this.#round.then(() => this.#collect());
    this.#round = round.catch(() => undefined);
    return round;
  }

  async #collect(): Promise<CollectReport> {
    const { journal, networks, addresses, leases, onCollected } = this.#options;
    // Lists objects before the engine's reply, which may not contain later ones.
    const mine = {
      endpoints: journal.endpoints.list(),
      networks: journal.networks.list(),
      pools: journal.pools.list(),
      leases: leases.leases().filter(({ owner }) => isDockerOwner(owner)),
    };
    const known = await this.#ask();
    const seen = new Set<string>();
    const isDue = (kind: string, id: string) => {
      seen.add(`${kind} ${id}`);
      return this.#isMissingLong(`${kind} ${id}`);
    };
    const dead: string[] = [];
    for (const endpoint of mine.endpoints) {
      if (
        known
          ? !known.endpoints.has(endpoint.id) && isDue("endpoint", endpoint.id)
          : await this.#isReleased(endpoint)
      )
        dead.push(endpoint.id);
    }
    const errors: unknown[] = [];
    const attempt = async <T>(items: readonly T[], act: (item: T) => Promise<unknown>): Promise<T[]> => {
      const done: T[] = [];
      for (const item of items) {
        await act(item).then(
          (result) => result !== false && done.push(item),
          (error: unknown) => errors.push(error),
        );
      }
      return done;
    };
    await networks.addMarks().catch((error: unknown) => errors.push(error));
    const endpoints = await attempt(dead, (id) => networks.forget(id));
    const inUse = new Set(journal.endpoints.list().flatMap((endpoint) => endpoint.addresses));
    const aside = new Set(journal.networks.list().flatMap(({ reserved }) => reserved));
    // A Swarm's network returns under the same ID with each first task of a node.
    const isGone = ({ id, createdAtMs }: DockerNetwork) =>
      journal.networks.get(id)?.createdAtMs === createdAtMs && isDue("network", `${id} ${createdAtMs}`);
    const gone = known ? mine.networks.filter((each) => !known.networks.has(each.id) && isGone(each)) : [];
    const loose = mine.leases.filter(({ ip }) => !inUse.has(ip) && !aside.has(ip));
    // The lease of a collected endpoint has been missing for as long as the endpoint.
    const collected = new Set(
      mine.endpoints.filter(({ id }) => endpoints.includes(id)).flatMap((each) => each.addresses),
    );
    const free = loose.filter(
      ({ ip, owner }) =>
        collected.has(ip) ||
        (known && !known.addresses.has(ip) && isDue("address", `${ip} ${owner.containerId}`)),
    );
    const idle = mine.pools.filter(
      ({ id, takenBy }) => takenBy === undefined && known && !known.lendsAddresses && isDue("pool", id),
    );
    if (known)
      await this.#reviewKept(isDue).catch((error: unknown) => isEngineError(error) || errors.push(error));
    const report = {
      endpoints,
      networks: (await attempt(gone, ({ id }) => networks.forgetNetwork(id))).map(({ id }) => id),
      addresses: (await attempt(free, (lease) => addresses.free(lease))).map(({ ip }) => ip),
      // A slow creation of a network can take its pool during the round.
      pools: (await attempt(idle, (pool) => journal.pools.deleteUnchanged(pool))).map(({ id }) => id),
      retired: await this.#retire(errors),
      errors,
    };
    for (const key of this.#missingSinceMs.keys()) if (!seen.has(key)) this.#missingSinceMs.delete(key);
    if (Object.values(report).some((list) => list.length > 0)) onCollected(report);
    return report;
  }

  /** The grace period lets Compose remove a container before it creates the successor. */
  async #reviewKept(isDue: (kind: string, id: string) => boolean): Promise<void> {
    const { journal, kept } = this.#options;
    kept?.learn();
    for (const record of (await kept?.orphans()) ?? []) {
      if (isDue("kept", record.owner.containerId) && journal.kept.get(record.id) === record)
        await journal.kept.delete(record.id);
    }
  }

  /** Undefined without a reply of the engine: it may be starting, and its state is unknown. */
  async #ask(): Promise<Known | undefined> {
    const { engine, driver } = this.#options;
    if (!engine) return undefined;
    let list: readonly EngineNetwork[];
    try {
      list = await engine.networks(driver);
    } catch (error) {
      if (!isEngineError(error)) throw error;
      return undefined;
    }
    return {
      networks: new Set(list.map(({ id }) => id)),
      endpoints: new Set(list.flatMap(({ endpoints }) => endpoints)),
      addresses: new Set(list.flatMap(({ addresses }) => addresses)),
      lendsAddresses: list.some((network) => ![driver, swarmDriverName].includes(network.driver)),
    };
  }

  async #isReleased(endpoint: DockerEndpoint): Promise<boolean> {
    return endpoint.isForsaken === true && (await this.#options.isDead(endpoint));
  }

  #isMissingLong(key: string): boolean {
    const nowMs = this.#options.clock.monotonicMs();
    const sinceMs = this.#missingSinceMs.get(key) ?? nowMs;
    this.#missingSinceMs.set(key, sinceMs);
    return nowMs - sinceMs >= this.#limits.graceMs;
  }

  /** Removes fabric networks that were created for Docker networks of this node, unless others use them. */
  async #retire(errors: unknown[]): Promise<readonly string[]> {
    const { journal, plan } = this.#options;
    const removed: string[] = [];
    for (const { id: name } of journal.retired.list()) {
      // The mark stays, because it is written before the record of its Docker network is deleted.
      if (journal.networks.list().some(({ network }) => network === name)) continue;
      try {
        await plan.remove(name);
        await journal.retired.delete(name);
        removed.push(name);
      } catch (error) {
        if (isFabricError(error, "IPAM_NETWORK_NOT_FOUND")) await journal.retired.delete(name);
        else if (!isFabricError(error, "IPAM_NETWORK_IN_USE")) errors.push(error);
      }
    }
    return removed;
  }
}

function isEngineError(error: unknown): boolean {
  return isFabricError(error, "DOCKER_ENGINE_UNREACHABLE") || isFabricError(error, "DOCKER_ENGINE_ANSWER");
}
