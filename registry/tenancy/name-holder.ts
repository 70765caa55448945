/**
 * Records the names of services that each tenant has, and keeps each for a holding time after its last instance. DNS then does not
 * send the tenant's clients to the operator's service of the same name during a deployment. A second instance holds the names of
 * traefik-tags.ts. Runs on one server per store at a time (daemon/server/singletons.ts).
 *
 * A record is written at the first instance, so it exists when the last one goes, whether or not a server runs this work then.
 * A sweep marks the records without an instance, and the holding time counts from the revision of that mark, in running time.
 * Backups lack the records.
 *
 * Cost: one write per new name. A deployment between two sweeps writes nothing.
 */
import { type Clock, Runner } from "../../base/clock/index.ts";
import { identityOf, type TenantRecord } from "../../base/tenancy/index.ts";
import { parseJson } from "../../base/text/index.ts";
import { type Ages, putRecord, readAll, type Store, type Write } from "../../store/index.ts";
import { heldHostsPrefix } from "../acl/acl-codec.ts";
import { heldNamesPrefix } from "../keys.ts";
import type { RegistryReads } from "../reads.ts";
import { heldNameLimits } from "./held-name-limits.ts";
import { claimsOf, claimsOfOwner, operatorHolder } from "./traefik-tags.ts";

type Catalog = Pick<RegistryReads, "tenancy" | "onChange" | "serviceNames" | "hasInstance" | "service">;

export interface NameKind {
  readonly prefix: string;
  /** Holds the names of the operator's services; absent if they are not held. */
  readonly operator?: TenantRecord;
  /** Returns the names that the instances of a service use now. */
  namesOf(registry: Catalog, service: string): readonly string[];
  /** Returns a function that tells whether an instance of the tenant uses a name now. */
  usedBy(registry: Catalog, tenant: string): (name: string) => boolean;
}

const hasInstance = (registry: Catalog, service: string) => registry.hasInstance(service, () => true);

export const serviceNames: NameKind = {
  prefix: heldNamesPrefix,
  namesOf: (registry, service) =>
    hasInstance(registry, service) ? [service.toLowerCase().toWellFormed()] : [],
  usedBy: (registry) => (name) => hasInstance(registry, name),
};

export const traefikNames: NameKind = {
  prefix: heldHostsPrefix,
  operator: operatorHolder,
  namesOf: (registry, name) => registry.service(name).flatMap(({ service }) => claimsOf(service)),
  usedBy(registry, tenant) {
    const claims = claimsOfOwner(registry, (owner = operatorHolder.name) => owner === tenant);
    return (name) => claims.has(name);
  },
};

export interface NameHolderOptions {
  readonly store: Store;
  readonly registry: Catalog;
  readonly clock: Clock;
  readonly ages: Ages;
  /** Called when a write failed; it is retried. */
  readonly onFailure: (error: unknown) => void;
}

export interface HeldName {
  readonly key: string;
  readonly tenant: string;
  /** In lower case, with the prefix. */
  readonly name: string;
  /** A sweep has found no instance. */
  readonly isGone: boolean;
  readonly revision: number;
}

const sweepMs = 600_000;
const writesPerTxnMax = 64;
const servicePrefix = "service:";

/** Returns the records of all tenants, also those of removed ones. Deleting a record's key releases its name. */
export async function readHeldNames(store: Store, { prefix } = serviceNames): Promise<readonly HeldName[]> {
  const { items } = await readAll(store, [prefix]);
  return items.map(({ key, value, modRevision }) =>
    heldName(key, Object(parseJson(value)).isGone === true, modRevision),
  );
}

function heldName(key: string, isGone: boolean, revision: number): HeldName {
  const [, tenant = "", , ...name] = key.split("/");
  return { key, tenant, name: name.join("/"), isGone, revision };
}

export class NameHolder {
  readonly #options: NameHolderOptions;
  readonly #kind: NameKind;
  readonly #runner: Runner;
  readonly #unsubscribe: () => void;
  /** By key. Undefined until the store was read. */
  #records: Map<string, HeldName> | undefined;
  /** The keys of the names that had an instance since the last write, even if that is gone again. */
  readonly #seen = new Set<string>();
  /** The tenants at the last sweep. */
  #tenants: unknown;
  #sweptAtMs = 0;

  constructor(options: NameHolderOptions, kind = serviceNames) {
    const { registry, clock } = options;
    this.#options = options;
    this.#kind = kind;
    this.#runner = new Runner({
      action: "record the names of tenants",
      clock,
      pass: () => this.#settle(),
      retryMs: 1000,
      retryMaxMs: 30_000,
      onFailure: (error) => {
        this.#records = undefined;
        options.onFailure(error);
      },
    });
    this.#unsubscribe = registry.onChange(({ topics }) => {
      for (const topic of topics)
        if (topic.startsWith(servicePrefix)) this.#see(topic.slice(servicePrefix.length));
      if (this.#seen.size > 0 || this.#tenants !== registry.tenancy.tenants) this.#runner.request();
    });
    this.#runner.request();
  }

  /** Resolves when no write is running. */
  close(): Promise<void> {
    this.#unsubscribe();
    return this.#runner.close();
  }

  #see(service: string): void {
    const { registry } = this.#options;
    const owner = registry.tenancy.ofName(service);
    const tenant = owner === undefined ? this.#kind.operator : registry.tenancy.tenants.get(owner);
    if (!tenant) return;
    for (const name of this.#kind.namesOf(registry, service)) {
      const key = this.#prefixOf(tenant) + name;
      if (this.#records?.get(key)?.isGone !== false) this.#seen.add(key);
    }
  }

  /** The time of its creation tells a tenant from its predecessor. */
  #prefixOf(tenant: TenantRecord): string {
    return `${this.#kind.prefix}${identityOf(tenant)}/`;
  }

  async #settle(): Promise<void> {
    const { store, registry, clock } = this.#options;
    const { tenants } = registry.tenancy;
    const isSweep =
      !this.#records || this.#tenants !== tenants || clock.monotonicMs() - this.#sweptAtMs >= sweepMs;
    if (isSweep) {
      this.#tenants = tenants;
      this.#sweptAtMs = clock.monotonicMs();
      this.#records = new Map((await readHeldNames(store, this.#kind)).map((each) => [each.key, each]));
      for (const service of registry.serviceNames().keys()) this.#see(service);
    }
    const records = this.#records ?? new Map<string, HeldName>();
    const seen = [...this.#seen];
    await this.#write(
      records,
      seen.map((key) => putRecord(key, {})),
    );
    for (const key of seen) this.#seen.delete(key);
    const grown = new Set(seen.map((key) => heldName(key, false, 0).tenant));
    const byTenant = Map.groupBy(records.values(), ({ tenant }) => tenant);
    for (const [tenant, own] of byTenant)
      if (isSweep || grown.has(tenant)) await this.#write(records, this.#endings(tenant, own, isSweep));
    if (this.#seen.size > 0) this.#runner.request();
    else this.#runner.requestIn(Math.max(0, this.#sweptAtMs + sweepMs - clock.monotonicMs()));
  }

  /** Returns the writes that release the names of one tenant, and in a sweep those that begin a holding time. */
  #endings(name: string, own: readonly HeldName[], isSweep: boolean): readonly Write[] {
    const { registry, ages } = this.#options;
    const { nameHoldMs, unusedNamesMax } = heldNameLimits;
    const { operator } = this.#kind;
    const tenant = name === operator?.name ? operator : registry.tenancy.tenants.get(name);
    // A damaged record of a tenant has no time, and the names must outlast its repair.
    const isCurrent = ({ key }: HeldName) =>
      tenant !== undefined && (tenant.createdAtMs === 0 || key.startsWith(this.#prefixOf(tenant)));
    const isUsed = this.#kind.usedBy(registry, name);
    const unused = own
      .filter((each) => isCurrent(each) && !isUsed(each.name) && !this.#seen.has(each.key))
      .sort((a, b) => Number(a.isGone) - Number(b.isGone) || b.revision - a.revision);
    const kept = unused.slice(0, unusedNamesMax);
    const ended = [
      ...own.filter((each) => !isCurrent(each)),
      ...unused.slice(unusedNamesMax),
      ...kept.filter(({ isGone, revision }) => isGone && ages.hasLasted(revision, nameHoldMs)),
    ];
    return [
      ...ended.map(({ key }): Write => ({ op: "delete", key })),
      ...kept.flatMap(({ key, isGone }) => (isSweep && !isGone ? putRecord(key, { isGone: true }) : [])),
    ];
  }

  async #write(records: Map<string, HeldName>, writes: readonly Write[]): Promise<void> {
    for (let at = 0; at < writes.length && !this.#runner.isClosed; at += writesPerTxnMax) {
      const success = writes.slice(at, at + writesPerTxnMax);
      const { revision } = await this.#options.store.txn({ success });
      const gone = new Set<string>();
      for (const write of success) {
        if (write.op === "delete") records.delete(write.key);
        if (write.op !== "put" && write.op !== "delete") continue;
        const isGone = write.op === "delete" || Object(parseJson(write.value)).isGone === true;
        const record = heldName(write.key, isGone, revision);
        if (write.op === "put") records.set(write.key, record);
        if (isGone) gone.add(record.tenant);
      }
      // An instance that has come during the write found the previous record.
      const { registry } = this.#options;
      for (const service of gone.size > 0 ? registry.serviceNames().keys() : [])
        if (gone.has(registry.tenancy.ofName(service) ?? operatorHolder.name)) this.#see(service);
    }
  }
}
