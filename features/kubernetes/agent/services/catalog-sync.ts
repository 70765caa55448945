/**
 * Registers this node's ready endpoints of labelled Services with its agent, so a dead node takes its instances along and
 * no other node or cluster can remove them.
 *
 * Always holds: before the first whole lists, the instances of the journal stay, except those whose container is gone.
 *
 * Cost: a pass plans the Services that are due, and looks once at each instance of this node.
 */
import { type ComponentStatus, statusRow } from "../../../../api/index.ts";
import { type Ip, isIp, parseIp } from "../../../../base/addr/index.ts";
import { type Clock, every } from "../../../../base/clock/index.ts";
import { prefixed } from "../../../../base/errors/index.ts";
import { type Problem, wordsOf } from "../../../../base/problems/index.ts";
import type { TenantNames } from "../../../../base/tenancy/index.ts";
import { type RightsNow, readJson, writeJson } from "../../../../daemon/agent/index.ts";
import type { Log } from "../../../../daemon/process/index.ts";
import { type AgentState, allRights, registrarMeta, type ServiceRecord } from "../../../../registry/index.ts";
import type { Store } from "../../../../store/index.ts";
import { kubernetesLimits } from "../../client/limits.ts";
import { countedInstances } from "../../declared.ts";
import { DutyRunner, passLimits } from "../../duty-runner.ts";
import { anyNameLabel, planCatalog } from "../../services/catalog-entries.ts";
import { DueServices } from "../../services/due-services.ts";
import type { NodeCluster } from "../part.ts";
import { type Instance, planInstances } from "./plan-instances.ts";
import type { ServiceEndpoints } from "./service-endpoints.ts";
import { sourcePrefix, syncedRecords } from "./synced-records.ts";

export interface CatalogSyncOptions {
  readonly cluster: Pick<NodeCluster, "name" | "namespaces">;
  readonly endpoints: Pick<ServiceEndpoints, "services" | "synced" | "current" | "slices">;
  readonly state: AgentState;
  readonly rights: RightsNow;
  /** Returns true for an address of the fabric that no container of this node has. */
  readonly isGone: (address: Ip) => boolean;
  readonly tenants?: () => TenantNames;
  readonly journal: Store;
  readonly clock: Clock;
  readonly log: Log;
}

/** Holds the wall time at which the instances were last known to be current. */
const journalKey = "kubernetes-services-confirmed";
const storeAfterMs = 30_000;

export class CatalogSync {
  readonly #options: CatalogSyncOptions;
  readonly #passes: DutyRunner;
  readonly #due: DueServices;
  readonly #stops: readonly (() => void)[];
  /** Monotonic time of the start, or of the last confirmation. */
  #watchedAtMs: number;
  #confirmedAtMs: number | undefined;
  #storedAtMs = Number.NEGATIVE_INFINITY;
  /** The ID that the current pass is changing. */
  #writing: string | undefined;

  static async open(options: CatalogSyncOptions): Promise<CatalogSync> {
    return new CatalogSync(options, await readJson<number>(options.journal, journalKey));
  }

  private constructor(options: CatalogSyncOptions, confirmedAtMs: number | undefined) {
    const { cluster, endpoints, state, rights, clock, log } = options;
    this.#options = options;
    this.#confirmedAtMs = confirmedAtMs;
    this.#watchedAtMs = clock.monotonicMs();
    const context = { cluster: cluster.name, clock, log };
    this.#passes = new DutyRunner("register the endpoints of Services", context, () => this.#pass());
    const isForeignChange = (id: string) => id.startsWith(sourcePrefix) && id !== this.#writing;
    this.#due = new DueServices(endpoints.services.items);
    const requestAll = () => this.request();
    const healing = every(passLimits.dutyEveryMs, clock, requestAll);
    this.#stops = [
      () => healing.cancel(),
      endpoints.services.onChange((changes) => {
        this.#due.follow(changes);
        this.#passes.request();
      }),
      cluster.namespaces.onChange(requestAll),
      rights.onChange(requestAll),
      // Restores an instance that a client has deregistered.
      state.onChange(({ sync }) => sync.removedServices?.some(isForeignChange) && this.request()),
    ];
  }

  /** Plans these Services again; by default all, including those that only an instance still names. */
  request(services?: readonly string[]): void {
    const { endpoints, state } = this.#options;
    this.#due.add(services ?? [...endpoints.services.items.keys(), ...syncedRecords(state).map(serviceOf)]);
    this.#passes.request();
  }

  /** Returns no row while this node has no instance. */
  components(): readonly ComponentStatus[] {
    const { state, clock } = this.#options;
    const records = syncedRecords(state);
    const [failure] = this.#passes.problems();
    if (records.length === 0 && failure === undefined) return [];
    const isCurrent = this.#noteCurrent();
    const isStale = clock.monotonicMs() - this.#watchedAtMs > kubernetesLimits.watchStaleAfterMs;
    const confirmedAtMs = this.#confirmedAtMs;
    const ageMs = confirmedAtMs === undefined ? undefined : clock.wallMs() - confirmedAtMs;
    const synced = { instances: records.length, services: new Set(records.map(({ name }) => name)).size };
    const code = "kubernetes-failing";
    const kept: Problem = { code, facts: { kind: "stale", ...synced, ageMs } };
    const failed = failure && ({ code, facts: { kind: "failed", ...prefixed("", failure) } } as const);
    return [
      statusRow("kubernetes services", failed ? [failed] : isStale ? [kept] : [], {
        ok: isCurrent ? countedInstances(synced) : wordsOf(kept).summary,
        details: { instances: records.length, isCurrent, confirmedAtMs },
      }),
    ];
  }

  async close(): Promise<void> {
    for (const stop of this.#stops) stop();
    await this.#passes.close();
  }

  /** A refused instance does not hold up the others. */
  async #pass(): Promise<"done"> {
    const { state, isGone, endpoints } = this.#options;
    const { keys, desired } = await this.#plan();
    const stays = (record: ServiceRecord) => {
      const { id, address } = record;
      const service = serviceOf(record);
      if (keys.has(service) && !endpoints.services.unreadable.has(service)) return desired.has(id);
      return !(isIp(address) && isGone(parseIp(address)));
    };
    const obsolete = syncedRecords(state).filter((record) => !stays(record));
    const changed = [...desired.values()].filter(
      ({ id, meta }) => state.service(id)?.meta[registrarMeta.digest] !== meta[registrarMeta.digest],
    );
    const errors: unknown[] = [];
    const write = async (instance: Instance | ServiceRecord, change: () => Promise<void>) => {
      this.#writing = instance.id;
      await change().catch((error: unknown) => {
        errors.push(error);
        this.#due.add([serviceOf(instance)]);
      });
      this.#writing = undefined;
    };
    // New instances come first, so that a service whose pods are replaced never loses its name.
    for (const instance of changed) await write(instance, () => state.registerService(instance));
    for (const record of obsolete) await write(record, () => state.deregisterService(record.id));
    await this.#confirm();
    if (errors.length > 0) throw errors[0];
    return "done";
  }

  /** Returns the due Services, and their instances by ID. Before the first whole lists, they stay due instead. */
  async #plan(): Promise<{
    readonly keys: ReadonlySet<string>;
    readonly desired: ReadonlyMap<string, Instance>;
  }> {
    const { cluster, endpoints, rights, isGone } = this.#options;
    const isLabelled = endpoints.services.items.values().some(({ sync }) => sync === "true");
    const hasAcl = isLabelled && (await rights.own) !== allRights;
    if (!endpoints.synced || (hasAcl && !cluster.namespaces.synced))
      return { keys: new Set(), desired: new Map() };
    const { keys, services } = this.#due.take();
    const { entries } = planCatalog(
      services,
      (namespace) => !hasAcl || cluster.namespaces.items.get(namespace)?.[anyNameLabel] === "true",
      this.#options.tenants?.(),
    );
    const instances = entries.flatMap((entry) =>
      planInstances(cluster.name, entry, endpoints.slices(entry.service.key, isGone)),
    );
    return { keys, desired: new Map(instances.map((instance) => [instance.id, instance])) };
  }

  #noteCurrent(): boolean {
    const { endpoints, clock } = this.#options;
    if (!endpoints.current) return false;
    this.#watchedAtMs = clock.monotonicMs();
    this.#confirmedAtMs = clock.wallMs();
    return true;
  }

  /** Stores the time, so that the age is known after a crash. A pass runs at least once per minute. */
  async #confirm(): Promise<void> {
    const { state, journal, log } = this.#options;
    if (!this.#noteCurrent() || this.#watchedAtMs - this.#storedAtMs < storeAfterMs) return;
    if (syncedRecords(state).length === 0) return;
    this.#storedAtMs = this.#watchedAtMs;
    await writeJson(journal, journalKey, this.#confirmedAtMs).catch((error: unknown) =>
      log.warn({ error }, "write the age of Kubernetes Services to the journal"),
    );
  }
}

function serviceOf({ meta }: Pick<Instance, "meta">): string {
  return `${meta["kubernetes-namespace"]}/${meta["kubernetes-service"]}`;
}
