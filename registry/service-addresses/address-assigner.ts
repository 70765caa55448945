/**
 * Gives each service that asks for one an address, and keeps the address for a time after the service is gone. Runs on
 * one server per store at a time (daemon/server/singletons.ts), so two services never get the same one: the store
 * refuses writes of an earlier worker.
 *
 * An address belongs to a service of one tenant. If the name passes to a successor or to the operator, its service gets another
 * address, and the former one stays reserved under a name that no service has.
 *
 * Cost: one transaction for up to `servicesPerTxnMax` services that appear or disappear. Any other change costs a
 * look at the metadata of the service's instances.
 */
import type { Cidr } from "../../base/addr/index.ts";
import { type Clock, Runner } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { identityOf, type TenantRecord, tenantShare } from "../../base/tenancy/index.ts";
import type { Ages, Store, Write } from "../../store/index.ts";
import {
  decodeAssignedOffset,
  decodeServiceRanges,
  encodeAssignedOffset,
  encodeServiceRanges,
} from "../codec.ts";
import { assignedOffsetKey, serviceAddressPrefix, serviceRangesKey } from "../keys.ts";
import { parseContainerService } from "../model.ts";
import type { RegistryReads } from "../reads.ts";
import { type AssignedOffset, freeOffset, offsetsIn, serviceAddressesMax } from "./address-plan.ts";
import { asksForAddress } from "./balanced-service.ts";

export interface AddressAssignerOptions {
  readonly store: Store;
  readonly registry: RegistryReads;
  readonly clock: Clock;
  readonly ages: Ages;
  /** Returns the ranges to use, given those in the store. */
  readonly rangesAfter: (stored: readonly Cidr[]) => Promise<readonly Cidr[]>;
  /** Called when a write failed; it is retried. */
  readonly onFailure: (error: unknown) => void;
}

/** How long the address of a removed service is reserved for it. */
export const serviceAddressHoldMs = 86_400_000;
/** A service needs up to three of the 128 operations of a transaction. */
const servicesPerTxnMax = 42;
const retryMs = 1000;
const sweepMs = 600_000;
const servicePrefix = "service:";

/** True if the assigner, on whichever server it runs, has yet to give this service an address. */
export function lacksAddress(registry: RegistryReads, name: string): boolean {
  if (registry.serviceAddresses(name).length > 0 || !registry.hasInstance(name, asksForAddress)) return false;
  const { serviceRanges: ranges } = registry;
  const max = Math.min(serviceAddressesMax, offsetsIn(ranges));
  return ranges.length === 0 || registry.addressedServices().length < max;
}

/** Any server may change the ranges. The assigner then moves the addresses that no longer fit. */
export function serviceRangesWrite(ranges: readonly Cidr[]): Write {
  return { op: "put", key: serviceRangesKey, value: encodeServiceRanges(ranges) };
}

export class AddressAssigner {
  readonly #options: AddressAssignerOptions;
  readonly #runner: Runner;
  readonly #unsubscribe: () => void;
  /** By service. */
  readonly #assigned = new Map<string, AssignedOffset>();
  /** The revision of each record, by its key. */
  readonly #revisions = new Map<string, number>();
  readonly #taken = new Set<number>();
  readonly #dirty = new Set<string>();
  /** Services for which no address was free. */
  readonly #waiting = new Set<string>();
  #ranges: readonly Cidr[] = [];
  #isLoaded = false;

  constructor(options: AddressAssignerOptions) {
    this.#options = options;
    this.#runner = new Runner({
      action: "give a service its address",
      clock: options.clock,
      pass: (isScheduled) => this.#settle(isScheduled),
      intervalMs: sweepMs,
      retryMs,
      onFailure: (error) => {
        this.#isLoaded = false;
        options.onFailure(error);
      },
    });
    let { tenants } = options.registry.acl;
    this.#unsubscribe = options.registry.onChange(({ topics }) => {
      if (tenants !== options.registry.acl.tenants)
        for (const name of this.#assigned.keys()) this.#dirty.add(name);
      tenants = options.registry.acl.tenants;
      for (const topic of topics)
        if (topic.startsWith(servicePrefix)) this.#dirty.add(topic.slice(servicePrefix.length));
      if (this.#needsLoad || this.#dirty.size > 0) this.#runner.request();
    });
    this.#runner.request();
  }

  /** Resolves when no write is running. */
  close(): Promise<void> {
    this.#unsubscribe();
    return this.#runner.close();
  }

  get #needsLoad(): boolean {
    return !this.#isLoaded || this.#ranges.join() !== this.#options.registry.serviceRanges.join();
  }

  async #settle(isSweep: boolean): Promise<void> {
    if (isSweep) {
      for (const { name, goneAtMs } of this.#assigned.values())
        if (goneAtMs !== undefined) this.#dirty.add(name);
      for (const name of this.#waiting) this.#dirty.add(name);
    }
    if (this.#needsLoad) await this.#load();
    while (this.#dirty.size > 0 && !this.#runner.isClosed) {
      const names = [...this.#dirty].slice(0, servicesPerTxnMax);
      for (const name of names) this.#dirty.delete(name);
      // The last write to a key counts: a service may disappear and lose its address in the same step.
      const writes = new Map<string, Write>();
      for (const name of names) for (const write of this.#planWrites(name)) writes.set(write.key, write);
      if (writes.size === 0) continue;
      const { revision } = await this.#options.store.txn({ success: [...writes.values()] });
      for (const [key, { op }] of writes)
        if (op === "put") this.#revisions.set(key, revision);
        else this.#revisions.delete(key);
    }
  }

  /** Loads the stored addresses, and checks every service once. */
  async #load(): Promise<void> {
    const { store, registry, rangesAfter } = this.#options;
    const { items } = await store.range(serviceAddressPrefix);
    this.#assigned.clear();
    this.#revisions.clear();
    this.#taken.clear();
    this.#waiting.clear();
    let stored: readonly Cidr[] = [];
    for (const { key, value, modRevision } of items) {
      this.#revisions.set(key, modRevision);
      const assigned = key === serviceRangesKey ? undefined : decodeAssignedOffset(value);
      if (key === serviceRangesKey) stored = decodeServiceRanges(value) ?? [];
      else if (assigned) this.#keep(assigned);
    }
    this.#ranges = await rangesAfter(stored);
    if (stored.join() !== this.#ranges.join())
      await store.txn({ success: [serviceRangesWrite(this.#ranges)] });
    // The list of services omits internal records.
    const asking = registry
      .nodes()
      .flatMap(({ name }) => registry.servicesOfNode(name).filter(asksForAddress));
    for (const name of [...asking.map((each) => each.name), ...this.#assigned.keys()])
      this.#dirty.add(name.toLowerCase());
    this.#isLoaded = true;
  }

  /** Returns the writes that a service needs now. */
  #planWrites(name: string): readonly KeyWrite[] {
    const known = this.#assigned.get(name);
    const nowMs = this.#options.clock.wallMs();
    const tenant = known && this.#ownerOf(known);
    if (this.#options.registry.hasInstance(name, asksForAddress)) {
      if (known && tenant !== this.#identityFor(name)) {
        const { offset, goneAtMs = nowMs } = known;
        const held = { name: `${name} held ${offset}`, offset, goneAtMs, tenant };
        return [this.#drop(known), this.#put(held), ...this.#assign(name)];
      }
      const fits = known !== undefined && known.offset <= offsetsIn(this.#ranges);
      if (!fits) return this.#assign(name);
      const isCurrent = known.goneAtMs === undefined && known.tenant === tenant;
      return isCurrent ? [] : [this.#put({ name, offset: known.offset, tenant })];
    }
    this.#waiting.delete(name);
    if (!known) return [];
    if (known.goneAtMs === undefined) return [this.#put({ ...known, goneAtMs: nowMs, tenant })];
    const revision = this.#revisions.get(assignedOffsetKey(name));
    const hasLasted = revision !== undefined && this.#options.ages.hasLasted(revision, serviceAddressHoldMs);
    return hasLasted && nowMs - known.goneAtMs >= serviceAddressHoldMs ? [this.#drop(known)] : [];
  }

  /** When all addresses are in use, that of the service that has been gone for longest is used again. */
  #assign(name: string): readonly KeyWrite[] {
    const count = offsetsIn(this.#ranges);
    const max = Math.min(serviceAddressesMax, count);
    if (this.#exceedsShare(name, max)) {
      this.#waiting.add(name);
      return [];
    }
    const isFull = this.#taken.size >= max;
    const [oldest] = (isFull ? this.#reusableFor(name, max) : []).toSorted(
      (a, b) => (a.goneAtMs ?? 0) - (b.goneAtMs ?? 0),
    );
    const drops = oldest ? [this.#drop(oldest)] : [];
    const offset =
      this.#taken.size < max ? freeOffset(name, count, (each) => this.#taken.has(each)) : undefined;
    if (offset === undefined) this.#wait(name, max);
    else this.#waiting.delete(name);
    return offset === undefined
      ? drops
      : [...drops, this.#put({ name, offset, tenant: this.#identityFor(name) })];
  }

  /** The quotas of tenants refuse no internal record, so such a name only gets no address. */
  #exceedsShare(name: string, max: number): boolean {
    const tenant = parseContainerService(name) && this.#identityFor(name);
    if (!tenant) return false;
    const used = this.#assigned
      .values()
      .filter((each) => each.tenant === tenant && each.goneAtMs === undefined);
    return used.toArray().length >= Math.ceil(max * tenantShare);
  }

  /** An address passes to another tenant within its holding time only if its tenant has reserved more than its share. */
  #reusableFor(name: string, max: number): readonly AssignedOffset[] {
    const gone = this.#assigned.values().filter(({ goneAtMs }) => goneAtMs !== undefined);
    return [...Map.groupBy(gone, (each) => this.#ownerOf(each))].flatMap(([tenant, own]) =>
      tenant === this.#identityFor(name) || own.length > Math.ceil(max * tenantShare) ? own : [],
    );
  }

  #tenantOf(name: string): TenantRecord | undefined {
    const { tenancy } = this.#options.registry;
    const container = parseContainerService(name);
    return tenancy.tenants.get(
      (container ? tenancy.ofNetwork(container.network) : tenancy.ofName(name)) ?? "",
    );
  }

  /** Returns the identity of the tenant that has the name now. */
  #identityFor(name: string): string | undefined {
    const tenant = this.#tenantOf(name);
    return tenant && identityOf(tenant);
  }

  /**
   * Returns the identity of the address's tenant. A record without one comes from release 0.9.0, or from before an adoption. A
   * running service also keeps its address while its tenant's record is lost and added again; a lost tenant has the time 0.
   */
  #ownerOf({ name, tenant, goneAtMs }: AssignedOffset): string | undefined {
    const current = this.#tenantOf(name);
    if (!current) return tenant;
    const isSame =
      tenant === undefined
        ? current.createdAtMs <= (goneAtMs ?? Number.POSITIVE_INFINITY)
        : goneAtMs === undefined &&
          (current.createdAtMs === 0 || tenant === identityOf({ ...current, createdAtMs: 0 }));
    return isSame ? identityOf(current) : tenant;
  }

  #put(record: AssignedOffset): KeyWrite {
    this.#keep(record);
    return { op: "put", key: assignedOffsetKey(record.name), value: encodeAssignedOffset(record) };
  }

  #drop(record: AssignedOffset): KeyWrite {
    this.#assigned.delete(record.name);
    this.#taken.delete(record.offset);
    return { op: "delete", key: assignedOffsetKey(record.name) };
  }

  #keep(record: AssignedOffset): void {
    const before = this.#assigned.get(record.name);
    if (before) this.#taken.delete(before.offset);
    this.#assigned.set(record.name, record);
    this.#taken.add(record.offset);
  }

  /** Reports only the first service, because each change of such a service would repeat it. */
  #wait(name: string, max: number): void {
    this.#waiting.add(name);
    if (this.#waiting.size > 1) return;
    this.#options.onFailure(
      new FabricError(
        "REGISTRY_LIMIT",
        `give service "${name}" an address: all ${max} addresses are in use`,
        { fix: "set a larger --service-range", details: { limit: "serviceAddressesMax", max } },
      ),
    );
  }
}

type KeyWrite = Extract<Write, { readonly key: string }>;
