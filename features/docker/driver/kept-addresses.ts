/**
 * Remembers which container had which address, and finds the previous address of a container that starts again. See
 * docs/internals/invariants.md#container-runtimes.
 *
 * A record is only a wish. It holds no lease, and the allocator decides whether the address is still to be had, so a
 * lost or outdated record cannot give an address to two containers. A record ends with its container.
 *
 * A name is no identity. It only selects a container in the engine's list, and a record belongs to that container's id.
 *
 * These are the only calls to the engine during a call of the engine. Each has a time limit, and a failure costs only
 * the previous address.
 */
import { cidrContains, cidrFamily, familyOf, type Ip } from "../../../base/addr/index.ts";
import { type Clock, Runner, waitAtMost } from "../../../base/clock/index.ts";
import { FabricError, messageOf } from "../../../base/errors/index.ts";
import type { EndpointRef } from "../../../plugins/index.ts";
import { isDrawnOwner } from "../../../plugins/index.ts";
import type { NameChange } from "../engine/event.ts";
import { exactName, idsPerListMax, type ListedContainer } from "../engine/listed-container.ts";
import { type EngineNetwork, isSwarmId } from "../engine/network.ts";
import type { DockerAddresses } from "./fabric-plan.ts";
import type { DockerJournal } from "./journal.ts";
import { KnownContainers } from "./known-containers.ts";
import type { DockerEndpoint, DockerPool, KeptAddress } from "./records.ts";
import { type ContainerEngine, findRequester, type RequesterSearch } from "./requester.ts";
import { RestartTurns } from "./restart-turns.ts";

export const keptAddressLimits = {
  /** Maximum time without progress in finding the container that requests an address; it then gets a new one. */
  identifyMs: 20_000,
  /** Time for which an engine that has just found the plugin may be silent before it counts as starting. */
  engineStartingMs: 2000,
  /** Minimum wait of each request for the first answer of such an engine. */
  engineAnswerMs: 250,
  /** Maximum wait of a stop until the agent has read which container has the address. */
  learnWaitMs: 5000,
} as const;

export interface KeptAddressesOptions {
  readonly journal: DockerJournal;
  readonly addresses: Pick<DockerAddresses, "leaseAt">;
  readonly engine: ContainerEngine;
  readonly clock: Clock;
  readonly log: (level: "debug" | "warn", message: string, details: Record<string, unknown>) => void;
}

export interface PreviousAddress {
  readonly record: KeptAddress;
  /** The id of the requester; it differs from that in the record after a recreation. */
  readonly container: string;
}

export class KeptAddresses {
  readonly #options: KeptAddressesOptions;
  readonly #stopped = new AbortController();
  readonly #turns: RestartTurns;
  readonly #learning: Runner;
  /** Set while an engine that may be starting has not answered. */
  #silence: { readonly untilMs: number; readonly ended: Promise<unknown> } | undefined;
  readonly #known = new KnownContainers();

  constructor(options: KeptAddressesOptions) {
    const { engine, clock, log } = options;
    this.#options = options;
    this.#turns = new RestartTurns(engine, clock, this.#stopped.signal);
    this.#learning = new Runner({
      action: "read which containers have Docker's addresses",
      clock,
      pass: () => this.#learn(),
      // Each round of the collector repeats it, and the row `docker` reports an engine that does not answer.
      hasOwnStatus: true,
      onFailure: (error) => log("debug", "read which containers have the addresses", { error }),
    });
  }

  /**
   * An engine activates the plugin once per process, at its start. The agent's own start seldom falls into that of an
   * engine, so silence then more likely means a busy host, where a refusal would fail a user's command.
   */
  noteEngine(occasion: "activation" | "agent's start"): void {
    const { engine, clock, journal } = this.#options;
    if (journal.kept.list().length === 0) return;
    const ended = engine
      .ping(this.#stopped.signal)
      .catch(() => undefined)
      .then(() => {
        if (this.#silence?.ended === ended) this.#silence = undefined;
      });
    const { engineStartingMs, identifyMs } = keptAddressLimits;
    const patienceMs = occasion === "activation" ? engineStartingMs : identifyMs;
    this.#silence = { untilMs: clock.monotonicMs() + patienceMs, ended };
  }

  /** Reads in the background which containers have the endpoints that have no record yet, and which have the names. */
  learn(): void {
    if (this.#unknown().length > 0 || this.#lacksNames()) this.#learning.request();
  }

  /** Call it when a container was created, renamed or removed, and without a change when such events may have been missed. */
  noteNames(change?: NameChange): void {
    this.#known.note(change);
    if (this.#lacksNames()) this.#learning.request();
  }

  /** Resolves when the endpoint's container is known, if possible. Once the endpoint is deleted, nothing tells it. */
  async learned(endpointId: string): Promise<void> {
    if (this.#silence || !this.#unknown().some(({ id }) => id === endpointId)) return;
    this.#learning.request();
    await waitAtMost(this.#options.clock, keptAddressLimits.learnWaitMs, this.#learning.caughtUp());
  }

  /**
   * Returns the address that the requester had in this pool, if the requester is certain.
   * @throws DOCKER_ENGINE_STARTING
   */
  async previous(pool: DockerPool, name: string | undefined): Promise<PreviousAddress | undefined> {
    const { journal, clock, log } = this.#options;
    const { takenBy: networkId } = pool;
    const records = journal.kept
      .list()
      .filter(({ id, network }) => network === pool.network && cidrContains(pool.range ?? pool.cidr, id))
      .toSorted((a, b) => Number(b.networkId === networkId) - Number(a.networkId === networkId));
    if (networkId === undefined || isSwarmId(networkId) || records.length === 0) return undefined;
    if (await this.#isEngineStarting()) {
      const found = this.#known.current?.values().find((each) => each.name === name);
      if (!found) throw engineStarting();
      const record = recordFinder(records.filter((each) => each.networkId === networkId))(found);
      return record && { record, container: found.id };
    }
    const late = new AbortController();
    const wait = () => clock.setTimer(keptAddressLimits.identifyMs, () => late.abort());
    let timer = wait();
    const onProgress = () => {
      timer.cancel();
      if (!late.signal.aborted) timer = wait();
    };
    try {
      const signal = AbortSignal.any([late.signal, this.#stopped.signal]);
      return await (name === undefined
        ? this.#search(networkId, records, { family: cidrFamily(pool.cidr), onProgress, signal })
        : this.#lookUp(networkId, records, name, signal));
    } catch (error) {
      log("warn", "a container may get a new address, because the engine did not tell which one starts", {
        reason: messageOf(error),
      });
      return undefined;
    } finally {
      late.abort();
      timer.cancel();
    }
  }

  /** Records the new lease of an address that its container has got back. */
  async returned({ record, container }: PreviousAddress, owner: EndpointRef): Promise<void> {
    const { former: _, ...rest } = record;
    await this.#options.journal.kept.put({ ...rest, container, owner });
    this.#turns.returned(container);
  }

  /** Resolves when the container that has released this lease may complete its stop. */
  async released(ip: Ip, owner: EndpointRef): Promise<void> {
    const record = this.#options.journal.kept.get(ip);
    if (record?.owner.containerId === owner.containerId && !this.#silence)
      await this.#turns.released(record.container);
  }

  /** Returns the records whose container no longer exists. @throws DOCKER_ENGINE_* */
  async orphans(): Promise<readonly KeptAddress[]> {
    const { engine, journal } = this.#options;
    await this.#learning.caughtUp();
    const known = this.#known.current;
    if (!known) return [];
    const inUse = new Set(journal.endpoints.list().flatMap(({ addresses }) => addresses));
    const replicas = new Set(
      known.values().flatMap(({ replica }) => (replica === undefined ? [] : [replica])),
    );
    const missing = journal.kept
      .list()
      .filter(
        ({ id, container, replica = "" }) =>
          !inUse.has(id) && !known.has(container) && !replicas.has(replica),
      );
    // The event of a creation may not have arrived.
    const ids = missing.map(({ container }) => container);
    if (ids.length === 0) return [];
    const listed = await engine.containers(
      ids.length > idsPerListMax ? {} : { id: ids },
      this.#stopped.signal,
    );
    const existing = new Set(listed.map(({ id }) => id));
    return missing.filter(({ container }) => !existing.has(container));
  }

  /** Ends all waits for the engine. */
  stop(): Promise<void> {
    this.#stopped.abort();
    return this.#learning.close();
  }

  /** An engine serves its API only after it has started the containers that have a restart policy. */
  async #isEngineStarting(): Promise<boolean> {
    if (!this.#silence) return false;
    const { clock } = this.#options;
    const leftMs = this.#silence.untilMs - clock.monotonicMs();
    await waitAtMost(clock, Math.max(leftMs, keptAddressLimits.engineAnswerMs), this.#silence.ended);
    return this.#silence !== undefined;
  }

  async #lookUp(
    networkId: string,
    records: readonly KeptAddress[],
    name: string,
    signal: AbortSignal,
  ): Promise<PreviousAddress | undefined> {
    const found = await this.#named(name, signal);
    if (!found || !records.some((record) => belongsTo(record, found))) return undefined;
    const network = await this.#options.engine.network(networkId, signal);
    const record = network && recordFinder(idleAmong(records, network))(found);
    return record && { record, container: found.id };
  }

  async #named(name: string, signal: AbortSignal): Promise<ListedContainer | undefined> {
    const listed = await this.#options.engine.containers({ name: [exactName(name)] }, signal);
    return listed.find((each) => each.name === name);
  }

  async #search(
    networkId: string,
    records: readonly KeptAddress[],
    request: Pick<RequesterSearch, "family" | "onProgress" | "signal">,
  ): Promise<PreviousAddress | undefined> {
    const { engine, clock, log } = this.#options;
    const network = await engine.network(networkId, request.signal);
    const idle = network ? idleAmong(records, network) : [];
    if (!network || idle.length === 0) return undefined;
    const recordOf = recordFinder(idle);
    const [found, ...others] = await findRequester({
      ...request,
      engine,
      clock,
      network,
      isWanted: (container) => recordOf(container) !== undefined,
      isStopping: (id) => this.#turns.isWaiting(id),
    });
    if (!found) return undefined;
    const record = recordOf(found);
    if (record && others.length === 0) return { record, container: found.id };
    log("warn", "one of several containers that start at once gets a new address; Docker 29 would name it", {
      containers: [found, ...others].map((each) => each.name),
    });
    return undefined;
  }

  /** Returns the endpoints with an address whose record is missing or belongs to an earlier lease. */
  #unknown(): readonly DockerEndpoint[] {
    return this.#options.journal.endpoints.list().filter((endpoint) => this.#unrecorded(endpoint).length > 0);
  }

  /** A fixed address needs no record, because Docker requests it. */
  #unrecorded({ addresses: ips, networkId }: DockerEndpoint): readonly Pick<KeptAddress, "id" | "owner">[] {
    const { journal, addresses } = this.#options;
    // Swarm never starts a task's container again.
    if (isSwarmId(networkId)) return [];
    return ips.flatMap((ip) => {
      const owner = addresses.leaseAt(ip)?.owner;
      const record = journal.kept.get(ip);
      if (!owner || !isDrawnOwner(owner)) return [];
      const isCurrent = record?.owner.containerId === owner.containerId && record.networkId === networkId;
      return isCurrent ? [] : [{ id: ip, owner }];
    });
  }

  async #learn(): Promise<void> {
    const { engine, journal } = this.#options;
    const { signal } = this.#stopped;
    for (const [networkId, endpoints] of Map.groupBy(this.#unknown(), (each) => each.networkId)) {
      const network = await engine.network(networkId, signal);
      for (const endpoint of endpoints) {
        const name = network?.endpointNames?.[endpoint.id];
        if (name === undefined) continue;
        // The engine lists the container's id only after Join.
        const id = network?.containers?.[endpoint.id];
        const listed = id === undefined ? [] : await engine.containers({ id: [id] }, signal);
        const found = listed.find((each) => each.id === id) ?? (await this.#named(name, signal));
        if (found && journal.endpoints.get(endpoint.id)) await this.#record(endpoint, found);
      }
    }
    if (this.#lacksNames()) await this.#readNames();
  }

  #lacksNames(): boolean {
    return !this.#known.current && this.#options.journal.kept.list().length > 0;
  }

  /** Also gives the records their current names. A renamed container is no longer Compose's replica. */
  async #readNames(): Promise<void> {
    const { engine, journal } = this.#options;
    const changed = await this.#known.read(engine, this.#stopped.signal);
    const byId = new Map(changed.map((each) => [each.id, each]));
    const renamed = (record: KeptAddress): KeptAddress => {
      const { name, replica } = byId.get(record.container) ?? record;
      return name === record.name ? record : { ...record, name, ...(replica && { replica }) };
    };
    for (const record of journal.kept.list())
      if (renamed(record) !== record) await journal.kept.update(record.id, renamed);
  }

  /** Replaces the container's earlier records, so that it keeps the address that its clients know now. */
  async #record(endpoint: DockerEndpoint, found: ListedContainer): Promise<void> {
    const { journal } = this.#options;
    const { network, networkId } = endpoint;
    const { id: container, name, replica } = found;
    for (const { id, owner } of this.#unrecorded(endpoint)) {
      const earlier = journal.kept.list().filter((other) => {
        const isSameNetwork =
          other.networkId === networkId ||
          (other.network === network && !journal.networks.get(other.networkId));
        return (
          other.id !== id && isSameNetwork && familyOf(other.id) === familyOf(id) && belongsTo(other, found)
        );
      });
      const record = { id, network, networkId, owner, container, name, ...(replica && { replica }) };
      await journal.kept.put(earlier[0] ? { ...record, former: earlier[0].id } : record);
      for (const other of earlier) await journal.kept.delete(other.id);
    }
  }
}

function idleAmong(records: readonly KeptAddress[], { addresses }: EngineNetwork): readonly KeptAddress[] {
  const inUse = new Set(addresses);
  return records.filter(({ id }) => !inUse.has(id));
}

/** Returns a function that finds the first record of a container, or else that of its replica. */
function recordFinder(
  records: readonly KeptAddress[],
): (container: ListedContainer) => KeptAddress | undefined {
  const byContainer = Map.groupBy(records, ({ container }) => container);
  const byReplica = Map.groupBy(records, ({ replica }) => replica);
  return ({ id, replica }) =>
    (byContainer.get(id) ?? (replica === undefined ? [] : byReplica.get(replica)))?.[0];
}

function belongsTo(record: KeptAddress, { id, replica }: ListedContainer): boolean {
  return record.container === id || (replica !== undefined && record.replica === replica);
}

function engineStarting(): FabricError {
  return new FabricError(
    "DOCKER_ENGINE_STARTING",
    "take an address: the starting engine does not tell which container asks; wait until the agent starts the container with its previous address",
  );
}
