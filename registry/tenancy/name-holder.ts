/**
 * Records the names of services that each tenant has, and keeps each for a holding time after its last instance. DNS then does not
 * send the tenant's clients to the operator's service of the same name during a deployment. Runs on one server per store at a
 * time (daemon/server/singletons.ts).
 *
 * A record is written at the first instance, so it exists when the last one goes, whether or not a server runs this work then.
 * A sweep marks the records without an instance, and the holding time counts from the revision of that mark, in running time.
 * Backups lack the records.
 *
 * Cost: one write per new name. A deployment between two sweeps writes nothing.
 */
import { type Clock, Runner } from "../../base/clock/index.ts";
import { parseJson } from "../../base/text/index.ts";
import { type Ages, putRecord, readAll, type Store, type Write } from "../../store/index.ts";
import { heldNamesOf, heldNamesPrefix } from "../keys.ts";
import type { RegistryReads } from "../reads.ts";
import { heldNameLimits } from "./held-name-limits.ts";

export interface NameHolderOptions {
  readonly store: Store;
  readonly registry: Pick<RegistryReads, "tenancy" | "onChange" | "serviceNames" | "hasInstance">;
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
export async function readHeldNames(store: Store): Promise<readonly HeldName[]> {
  const { items } = await readAll(store, [heldNamesPrefix]);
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
  readonly #runner: Runner;
  readonly #unsubscribe: () => void;
  /** By key. Undefined until the store was read. */
  #records: Map<string, HeldName> | undefined;
  /** The keys of the names that had an instance since the last write, even if that is gone again. */
  readonly #seen = new Set<string>();
  /** The tenants at the last sweep. */
  #tenants: unknown;
  #sweptAtMs = 0;

  constructor(options: NameHolderOptions) {
    const { registry, clock } = options;
    this.#options = options;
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
    const { tenancy } = this.#options.registry;
    const tenant = tenancy.tenants.get(tenancy.ofName(service) ?? "");
    if (!tenant) return;
    const key = heldNamesOf(tenant) + service.toLowerCase().toWellFormed();
    if (this.#records?.get(key)?.isGone !== false && this.#hasInstance(service)) this.#seen.add(key);
  }

  #hasInstance(service: string): boolean {
    return this.#options.registry.hasInstance(service, () => true);
  }

  async #settle(): Promise<void> {
    const { store, registry, clock } = this.#options;
    const { tenants } = registry.tenancy;
    const isSweep =
      !this.#records || this.#tenants !== tenants || clock.monotonicMs() - this.#sweptAtMs >= sweepMs;
    if (isSweep) {
      this.#tenants = tenants;
      this.#sweptAtMs = clock.monotonicMs();
      this.#records = new Map((await readHeldNames(store)).map((each) => [each.key, each]));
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
    const tenant = registry.tenancy.tenants.get(name);
    // A damaged record of a tenant has no time, and the names must outlast its repair.
    const isCurrent = ({ key }: HeldName) =>
      tenant !== undefined && (tenant.createdAtMs === 0 || key.startsWith(heldNamesOf(tenant)));
    const unused = own
      .filter((each) => isCurrent(each) && !this.#hasInstance(each.name) && !this.#seen.has(each.key))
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
      for (const write of success) {
        if (write.op === "delete") records.delete(write.key);
        if (write.op !== "put" && write.op !== "delete") continue;
        const isGone = write.op === "delete" || Object(parseJson(write.value)).isGone === true;
        const record = heldName(write.key, isGone, revision);
        if (write.op === "put") records.set(write.key, record);
        // An instance that has come during the write found the previous record.
        if (isGone) this.#see(record.name);
      }
    }
  }
}
