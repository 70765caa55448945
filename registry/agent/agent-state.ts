/**
 * Services and checks that workloads registered with this node's agent. The agent is the source of truth, and the
 * catalog holds a copy. Registrations are written to the journal before they are confirmed. Each change is emitted as
 * a delta for the server; `snapshot` and `hash` serve the periodic comparison of both (anti-entropy).
 *
 * The agent notifies the server while the journal writes, so that the two commits run concurrently. If the journal
 * fails, the agent sends the previous state as well. If the agent dies in between, the comparison after its start
 * reverts changes that were never confirmed.
 *
 * Always holds: a check's service is registered; ids are unique; counts are within the limits; repeated registration
 * keeps the status of the checks, as in Consul.
 */

import { createHash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { familyOf, isIp, parseIp } from "../../base/addr/index.ts";
import { type Clock, systemClock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { Listeners } from "../../base/listeners/index.ts";
import { tenantShare } from "../../base/tenancy/index.ts";
import type { Store } from "../../store/index.ts";
import { mainPort } from "../catalog/plan-ports.ts";
import {
  checkConflict,
  cutText,
  planCheck,
  planService,
  type RegisteredCheck,
} from "../catalog/plan-registration.ts";
import { encodeCheck, encodeService } from "../codec.ts";
import { assertNotReserved } from "../internal-records.ts";
import { type CheckStatus, livenessCheckId, type ServiceRecord } from "../model.ts";
import { writeQueue } from "../write-queue.ts";
import type { NodeSync } from "../writes.ts";
import { full, notFound, shareUsed } from "./agent-errors.ts";
import { AgentJournal, idsOf, type JournalChange, type UnusableEntries } from "./agent-journal.ts";
import {
  type AgentLimits,
  type CheckDefinition,
  defaultAgentLimits,
  type ServiceDefinition,
} from "./definition.ts";
import { registeredBytes } from "./registered-bytes.ts";

export interface AgentDelta {
  /** Increases with each change. */
  readonly revision: number;
  /** The changes, in the form that syncNode expects. */
  readonly sync: NodeSync;
  /** Checks with a new or removed definition, for the health runner. */
  readonly started: readonly RegisteredCheck[];
  readonly stopped: readonly string[];
}

export interface AgentStateOptions {
  readonly store: Store;
  readonly node: string;
  readonly limits?: Partial<AgentLimits>;
  /** Called when a status could not be written to the journal; the status itself stays effective. */
  readonly onJournalError?: (error: unknown) => void;
  readonly clock?: Clock;
}

/** Returns the tenant whose share of the node's limits a service uses. */
type TenantOf = (service: ServiceRecord) => string | undefined;

type TenantUse = { readonly tenant: string } & Pick<
  AgentLimits,
  "servicesMax" | "checksMax" | "registeredBytesMax"
>;

/** Fits into one transaction of the store. */
const checksPerWriteMax = 64;

export class AgentState {
  readonly node: string;
  readonly #limits: AgentLimits;
  readonly #journal: AgentJournal;
  readonly #queue = writeQueue();
  readonly #services = new Map<string, ServiceRecord>();
  readonly #checks = new Map<string, RegisteredCheck>();
  /** The IDs of each service's checks; "" stands for the node. */
  readonly #checkIds = new Map<string, Set<string>>();
  readonly #listeners = new Listeners<[delta: AgentDelta]>();
  readonly #onJournalError: (error: unknown) => void;
  readonly #clock: Clock;
  /** Checks whose status or TTL is newer than the journal. A write is queued while there are any. */
  readonly #unsaved = new Set<string>();
  /** Checks in the journal whose service is unusable. They are removed when it is replaced or deregistered. */
  readonly #orphans: RegisteredCheck[] = [];
  #tenants: () => TenantOf | undefined = () => undefined;
  #bytes = 0;
  #revision = 1;
  #hash: { readonly revision: number; readonly value: string } | undefined;

  /** Restores the registrations from before a restart. */
  static async open(options: AgentStateOptions): Promise<AgentState> {
    const state = new AgentState(options);
    const { services, checks } = await state.#journal.load();
    for (const service of services) state.#services.set(service.id, { ...service, node: options.node });
    for (const check of checks) {
      const { record } = check;
      if (record.serviceId !== "" && !state.#services.has(record.serviceId)) state.#orphans.push(check);
      else state.#putCheck({ ...check, record: { ...record, node: options.node } });
    }
    state.#bytes = registeredBytes({ services: state.services(), checks: state.checks() });
    return state;
  }

  private constructor(options: AgentStateOptions) {
    this.node = options.node;
    this.#limits = { ...defaultAgentLimits, ...options.limits };
    this.#journal = new AgentJournal(options.store);
    this.#onJournalError = options.onJournalError ?? (() => undefined);
    this.#clock = options.clock ?? systemClock;
  }

  get revision(): number {
    return this.#revision;
  }

  /** Entries of the journal that could not be restored. Registering or deregistering their id removes them. */
  get unusable(): UnusableEntries {
    return this.#journal.unusable;
  }

  services(): readonly ServiceRecord[] {
    return [...this.#services.values()];
  }

  service(id: string): ServiceRecord | undefined {
    return this.#services.get(id);
  }

  checks(): readonly RegisteredCheck[] {
    return [...this.#checks.values()];
  }

  check(id: string): RegisteredCheck | undefined {
    return this.#checks.get(id);
  }

  /** Returns the checks of a service, or for "" those of the node. */
  checksOf(serviceId: string): readonly RegisteredCheck[] {
    return [...(this.#checkIds.get(serviceId) ?? [])].flatMap((id) => this.#checks.get(id) ?? []);
  }

  /** Calls the listener for every later change, in order. Returns a function that unsubscribes. */
  onChange(listener: (delta: AgentDelta) => void): () => void {
    return this.#listeners.add(listener);
  }

  /** Limits each tenant to `tenantShare` of the node's limits. `tenants` returns undefined while there is none. */
  shareAmong(tenants: () => TenantOf | undefined): void {
    this.#tenants = tenants;
  }

  /** Returns the whole state, for a full sync. */
  snapshot(): NodeSync {
    return { full: true, services: this.services(), checks: this.checks().map(({ record }) => record) };
  }

  /** Equal registrations and statuses have equal hashes. */
  hash(): string {
    if (this.#hash?.revision !== this.#revision) {
      const parts = [
        ...this.services().map((service) => `s${Buffer.from(encodeService(service)).toString()}`),
        ...this.checks().map(({ record }) => `c${Buffer.from(encodeCheck(record)).toString()}`),
      ];
      const value = createHash("sha256").update(parts.sort().join("\n")).digest("hex");
      this.#hash = { revision: this.#revision, value };
    }
    return this.#hash.value;
  }

  /**
   * Registers or changes the service and its checks. Other checks of the service stay, unless `replaceChecks` is set.
   * @throws REGISTRY_INVALID, REGISTRY_LIMIT, STORE_UNAVAILABLE
   */
  async registerService(definition: ServiceDefinition, replaceChecks = false): Promise<void> {
    const planned = planService(this.node, withFamilies(definition), this.#limits);
    await this.#queue.run("", async () => {
      const { service } = planned;
      const checks = planned.checks.map((check) => this.#keepStatus(check));
      const listed = new Set(checks.map(({ record }) => record.id));
      const others = this.checksOf(service.id).filter(({ record }) => !listed.has(record.id));
      const replaced = replaceChecks ? others.map(({ record }) => record.id) : [];
      const removedChecks = [...replaced, ...this.#orphansOf(service.id).filter((id) => !listed.has(id))];
      // Remaining checks get the service's new name and tags.
      const kept = replaceChecks ? [] : others.map((check) => renamed(check, service));
      if (checks.length + kept.length > this.#limits.checksPerServiceMax)
        throw full(
          `register service "${service.name}"`,
          "checksPerServiceMax",
          this.#limits.checksPerServiceMax,
        );
      await this.#commit({ services: [service], checks: [...checks, ...kept], removedChecks }, checks);
    });
  }

  /** @throws REGISTRY_SERVICE_NOT_FOUND */
  async deregisterService(id: string): Promise<void> {
    await this.#queue.run("", async () => {
      if (!this.#services.has(id) && !this.unusable.services.has(id))
        throw notFound("REGISTRY_SERVICE_NOT_FOUND", "deregister service", id);
      const removedChecks = [...this.checksOf(id).map(({ record }) => record.id), ...this.#orphansOf(id)];
      await this.#commit({ removedServices: [id], removedChecks }, []);
    });
  }

  /**
   * Registers a check of the node or of a registered service. @throws as registerService, REGISTRY_SERVICE_NOT_FOUND
   */
  async registerCheck(definition: CheckDefinition, serviceId = ""): Promise<void> {
    await this.#queue.run("", async () => {
      const service = this.#services.get(serviceId);
      if (serviceId !== "" && !service)
        throw notFound("REGISTRY_SERVICE_NOT_FOUND", "register check", serviceId);
      assertNotReserved("add a check to service", serviceId);
      const check = this.#keepStatus(planCheck(this.node, definition, service, this.#limits));
      const others = this.checksOf(serviceId).filter(({ record }) => record.id !== check.record.id);
      if (service && others.length >= this.#limits.checksPerServiceMax)
        throw full(
          `register check "${check.record.id}"`,
          "checksPerServiceMax",
          this.#limits.checksPerServiceMax,
        );
      await this.#commit({ checks: [check] }, [check]);
    });
  }

  /** @throws REGISTRY_CHECK_NOT_FOUND */
  async deregisterCheck(id: string): Promise<void> {
    await this.#queue.run("", async () => {
      if (!this.#checks.has(id) && !this.unusable.checks.has(id))
        throw notFound("REGISTRY_CHECK_NOT_FOUND", "deregister check", id);
      await this.#commit({ removedChecks: [id] }, []);
    });
  }

  /**
   * Sets the result of a check, effective at once. A changed status is written to the journal afterwards. Ignores
   * unknown checks.
   */
  setStatus(checkId: string, status: CheckStatus, output: string): void {
    const existing = this.#checks.get(checkId);
    if (!existing) return;
    const shown = cutText(output, this.#limits.textBytesMax);
    if (existing.record.status === status && existing.record.output === shown) return;
    const check = { ...existing, record: { ...existing.record, status, output: shown } };
    this.#apply({ checks: [check] }, []);
    if (existing.record.status !== status) this.#saveLater(checkId);
  }

  /** Restarts the TTL of a check. The journal is written afterwards. */
  renewTtl(checkId: string): void {
    const existing = this.#checks.get(checkId);
    if (existing?.definition.probe.kind !== "ttl") return;
    this.#checks.set(checkId, { ...existing, ttlFromMs: this.#clock.wallMs() });
    this.#saveLater(checkId);
  }

  /** Checks that change during a write share the next one. A registration therefore waits for one write, even if all checks fail at once. */
  #saveLater(checkId: string): void {
    const isQueued = this.#unsaved.size > 0;
    this.#unsaved.add(checkId);
    if (!isQueued) this.#queueSave();
  }

  #queueSave(): void {
    let hasStarted = false;
    this.#queue
      .run("", async () => {
        hasStarted = true;
        const ids = this.#unsaved.values().take(checksPerWriteMax).toArray();
        for (const id of ids) this.#unsaved.delete(id);
        if (this.#unsaved.size > 0) this.#queueSave();
        await this.#journal.write({ checks: ids.flatMap((id) => this.#checks.get(id) ?? []) });
      })
      .catch((error: unknown) => {
        if (!hasStarted) this.#unsaved.clear();
        this.#onJournalError(error);
      });
  }

  async #commit(change: JournalChange, started: readonly RegisteredCheck[]): Promise<void> {
    for (const { record } of started) {
      if (record.id === livenessCheckId)
        throw new FabricError(
          "REGISTRY_INVALID",
          `register check "${record.id}": the ID is reserved for the node's liveness; choose another ID`,
        );
      const conflict = checkConflict(this.#checks.get(record.id)?.record, record);
      if (conflict) throw new FabricError("REGISTRY_INVALID", conflict);
    }
    const before = this.#before(change);
    this.#assertRoom(change, before);
    try {
      this.#apply(change, started);
      await this.#journal.write(change);
    } catch (error) {
      // A result may have arrived while the journal was written.
      const checks = before.checks.map((check) => this.#keepStatus(check));
      this.#apply({ ...before, checks }, checks);
      throw error;
    }
  }

  /** Returns the change that reverts this one. */
  #before(change: JournalChange) {
    const { serviceIds, checkIds } = idsOf(change);
    return {
      services: serviceIds.flatMap((id) => this.#services.get(id) ?? []),
      checks: checkIds.flatMap((id) => this.#checks.get(id) ?? []),
      removedServices: serviceIds.filter((id) => !this.#services.has(id)),
      removedChecks: checkIds.filter((id) => !this.#checks.has(id)),
    };
  }

  #apply(change: JournalChange, started: readonly RegisteredCheck[]): void {
    const { services = [], checks = [], removedServices = [], removedChecks = [] } = change;
    this.#bytes += registeredBytes(change) - registeredBytes(this.#before(change));
    for (const id of removedChecks) this.#deleteCheck(id);
    for (const id of removedServices) this.#services.delete(id);
    for (const service of services) this.#services.set(service.id, service);
    for (const check of checks) this.#putCheck(check);
    this.#revision++;
    const records = checks.map(({ record }) => record);
    const sync = { full: false, services, checks: records, removedServices, removedChecks };
    const delta = { revision: this.#revision, sync, started, stopped: removedChecks };
    this.#listeners.notifyOrThrow(delta);
  }

  /** Also keeps the running TTL, unless the definition has changed. */
  #keepStatus(check: RegisteredCheck): RegisteredCheck {
    const existing = this.#checks.get(check.record.id);
    const goesOn =
      existing?.ttlFromMs !== undefined && isDeepStrictEqual(existing.definition, check.definition);
    const ttlFromMs = goesOn ? existing.ttlFromMs : this.#clock.wallMs();
    const timed = check.definition.probe.kind === "ttl" ? { ...check, ttlFromMs } : check;
    if (!existing) return timed;
    const { status, output } = existing.record;
    return { ...timed, record: { ...check.record, status, output } };
  }

  /** A check never moves to another service (`checkConflict`). */
  #putCheck(check: RegisteredCheck): void {
    const { id, serviceId } = check.record;
    this.#checks.set(id, check);
    this.#checkIds.getOrInsertComputed(serviceId, () => new Set()).add(id);
  }

  #deleteCheck(id: string): void {
    const { serviceId = "" } = this.#checks.get(id)?.record ?? {};
    const ids = this.#checkIds.get(serviceId);
    this.#checks.delete(id);
    if (ids?.delete(id) && ids.size === 0) this.#checkIds.delete(serviceId);
  }

  #orphansOf(serviceId: string): string[] {
    const orphans = this.#orphans.filter(({ record }) => record.serviceId === serviceId);
    return orphans.map(({ record }) => record.id).filter((id) => !this.#checks.has(id));
  }

  /** A node above a limit can still make changes that add nothing. */
  #assertRoom(change: JournalChange, before: Required<JournalChange>): void {
    const { services = [], checks = [] } = change;
    const service = services[0] ?? this.#services.get(checks[0]?.record.serviceId ?? "");
    let own: TenantUse | undefined;
    for (const [limit, used, added] of [
      ["servicesMax", this.#services.size, services.length - before.services.length],
      ["checksMax", this.#checks.size, checks.length - before.checks.length],
      ["registeredBytesMax", this.#bytes, registeredBytes(change) - registeredBytes(before)],
    ] as const) {
      if (added <= 0) continue;
      const max = this.#limits[limit];
      const share = Math.ceil(max * tenantShare);
      // A tenant cannot use more than the whole node does.
      if (used + added > share) own ??= this.#useOfTenant(service);
      if (own && own[limit] + added > share) throw shareUsed(own.tenant, limit, share);
      if (used + added > max) throw full("register with the agent", limit, max);
    }
  }

  #useOfTenant(service: ServiceRecord | undefined): TenantUse | undefined {
    const tenantOf = this.#tenants();
    const tenant = service && tenantOf?.(service);
    if (!tenantOf || tenant === undefined) return undefined;
    const services = this.services().filter((each) => tenantOf(each) === tenant);
    const ids = new Set(services.map(({ id }) => id));
    const checks = this.checks().filter(({ record }) => ids.has(record.serviceId));
    const registeredBytesMax = registeredBytes({ services, checks });
    return { tenant, servicesMax: services.length, checksMax: checks.length, registeredBytesMax };
  }
}

function renamed(check: RegisteredCheck, service: ServiceRecord): RegisteredCheck {
  return { ...check, record: { ...check.record, serviceName: service.name, serviceTags: service.tags } };
}

/** Also adds the address under the names that Consul's agents use for its family. */
function withFamilies(definition: ServiceDefinition): ServiceDefinition {
  const { address = "", taggedAddresses = {} } = definition;
  const port = mainPort(definition);
  if (!isIp(address)) return definition;
  const family = `ipv${familyOf(parseIp(address))}`;
  const own = { [`lan_${family}`]: { address, port }, [`wan_${family}`]: { address, port } };
  return { ...definition, taggedAddresses: { ...own, ...taggedAddresses } };
}
