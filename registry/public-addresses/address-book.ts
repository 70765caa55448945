/**
 * Claims and releases public addresses. Any server may do so at any time: each write compares the revisions of the
 * records that it changes, so no address gets two owners.
 *
 * Cost: a claim of what the owner has already reads only its own records, in the registry's memory.
 */
import { type Family, familyOf, type Ip, type IpRange } from "../../base/addr/index.ts";
import type { Clock } from "../../base/clock/index.ts";
import { guarded } from "../../base/defects/index.ts";
import { FabricError, type Fault } from "../../base/errors/index.ts";
import { shownName } from "../../base/text/index.ts";
import { again, putRecord, RunningTime, retry, type Store, type Write } from "../../store/index.ts";
import { underlayOf } from "../catalog/displacement.ts";
import { publicAddressPrefix } from "../keys.ts";
import type { NodeRecord } from "../model.ts";
import type { RegistryReads } from "../reads.ts";
import { contention } from "../transaction.ts";
import { publicAddressHoldMs, reservedAddresses, tenantOfOwner, withTenants } from "./holds.ts";
import type { PublicWish } from "./plan-claim.ts";
import type { PublicFacts } from "./public-facts.ts";
import { rangesId } from "./public-record.ts";
import type { PublicReads } from "./public-state.ts";

export interface PublicAddressBookOptions {
  readonly store: Store;
  readonly registry: Pick<RegistryReads, "publicAddresses" | "nodes" | "applied" | "tenancy">;
  readonly clock: Clock;
}

/** The registry returns the same list until a node changes. */
const nodeAddresses = new WeakMap<readonly NodeRecord[], PublicFacts["nodes"]>();

export class PublicAddressBook {
  readonly #options: PublicAddressBookOptions;
  readonly #refusals = new Map<string, Fault>();

  constructor(options: PublicAddressBookOptions) {
    this.#options = options;
  }

  /** The families that have a range. */
  get families(): readonly Family[] {
    const { ranges } = this.#options.registry.publicAddresses;
    return [...new Set(ranges.map(({ first }) => familyOf(first)))].toSorted();
  }

  /** Why the latest claim of an owner on this server was refused, by owner. */
  get refusals(): ReadonlyMap<string, Fault> {
    return this.#refusals;
  }

  facts(): PublicFacts & Pick<PublicReads, "ofOwner"> {
    const { registry } = this.#options;
    const { publicAddresses: stored } = registry;
    const nodes = nodeAddresses.getOrInsertComputed(
      registry.nodes(),
      (all) => new Map(all.flatMap((node) => underlayOf(node).map((ip) => [ip, node.name] as const))),
    );
    return {
      ranges: stored.ranges,
      records: stored.records,
      nodes,
      ofOwner: (owner) => stored.ofOwner(owner),
    };
  }

  /** Returns the owners with this prefix that have an address or were refused one. */
  owners(prefix: string): readonly string[] {
    const records = [...this.#options.registry.publicAddresses.records.values()];
    const holders = records.flatMap(({ owner, releasedAtMs }) => (releasedAtMs === undefined ? [owner] : []));
    return [...new Set([...holders, ...this.#refusals.keys()])].filter((owner) => owner.startsWith(prefix));
  }

  /** Calls the listener after ranges or addresses have changed. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void {
    return this.#options.registry.publicAddresses.onChange(() =>
      queueMicrotask(guarded("update the public addresses", listener)),
    );
  }

  /**
   * Returns one address per family, in their order, and releases the owner's others. If one family is refused, the owner
   * still holds its addresses in the others. @throws REGISTRY_PUBLIC_ADDRESS, REGISTRY_CONTENDED, errors of the store
   */
  claim(owner: string, wish: PublicWish): Promise<readonly Ip[]> {
    return retry(contention(`give ${owner} a public address`), async () => {
      const { registry, clock } = this.#options;
      const { grantedAlready, planClaim } = await import("./plan-claim.ts");
      const kept = grantedAlready(wish, registry.publicAddresses.ofOwner(owner), this.facts());
      if (kept && !this.#refusals.has(owner)) return kept;
      const hasEnded = await this.#endedHolds();
      const facts = {
        ...this.facts(),
        records: withTenants(registry.publicAddresses.records, registry.tenancy),
      };
      const { addresses, writes, refusal } = planClaim(owner, wish, facts, clock.wallMs(), {
        tenant: tenantOfOwner(owner, registry.tenancy),
        reserved: new Set(reservedAddresses(facts.records, registry.tenancy).filter((ip) => !hasEnded(ip))),
      });
      if (writes.size > 0 && !(await this.#write(writes))) return again;
      if (refusal !== undefined) throw this.refuse(owner, refusal);
      this.#refusals.delete(owner);
      return addresses;
    });
  }

  /** Records for the status that the owner gets no address, and returns the error. */
  refuse(owner: string, reason: Fault): FabricError {
    this.#refusals.set(owner, reason);
    return new FabricError("REGISTRY_PUBLIC_ADDRESS", `give ${owner} a public address: ${reason.summary}`, {
      fix: reason.fix,
    });
  }

  /** Call it when another server takes over the owners with this prefix. */
  forgetRefusals(prefix: string): void {
    for (const owner of this.#refusals.keys()) if (owner.startsWith(prefix)) this.#refusals.delete(owner);
  }

  /** @throws REGISTRY_CONTENDED, errors of the store */
  async release(owner: string): Promise<void> {
    await this.claim(owner, { families: [] });
  }

  /** Ends the holding time of a released address. @throws REGISTRY_PUBLIC_ADDRESS while it is in use, errors of the store */
  endHold(ip: Ip): Promise<void> {
    const action = `release the public address ${ip}`;
    return retry(contention(action), async () => {
      const record = this.#options.registry.publicAddresses.records.get(ip);
      if (record && record.releasedAtMs === undefined)
        throw new FabricError("REGISTRY_PUBLIC_ADDRESS", `${action}: ${shownName(record.owner)} uses it`, {
          fix: "remove that service first",
        });
      return (await this.#write(new Map([[ip, undefined]]))) ? undefined : again;
    });
  }

  /** Owners keep addresses outside of the new ranges until their next claim. @throws errors of the store */
  async setRanges(ranges: readonly IpRange[]): Promise<void> {
    const { store, registry } = this.#options;
    const { revision } = await store.txn({ success: [writeOf(rangesId, ranges)] });
    await registry.applied(revision);
  }

  /** A holding time ends when the wall clock and the servers' running time both say so. */
  async #endedHolds(): Promise<(ip: Ip) => boolean> {
    const { store, registry, clock } = this.#options;
    const { publicAddresses: stored } = registry;
    const isOld = (ip: Ip) =>
      clock.wallMs() - (stored.records.get(ip)?.releasedAtMs ?? Infinity) >= publicAddressHoldMs;
    const hasTenants = !registry.tenancy.isEmpty || stored.records.values().some(({ tenant }) => tenant);
    const ages =
      hasTenants && stored.records.keys().some(isOld)
        ? await new RunningTime(store, clock).load()
        : undefined;
    return (ip) => isOld(ip) && (ages?.hasLasted(stored.revisionOf(ip), publicAddressHoldMs) ?? false);
  }

  /** Returns false if another write came first. Either way, the registry then has the store's current records. */
  async #write(values: ReadonlyMap<string, object | undefined>): Promise<boolean> {
    const { store, registry } = this.#options;
    const { revision, succeeded } = await store.txn({
      compare: [...values.keys()].map((id) => ({
        key: publicAddressPrefix + id,
        modRevision: registry.publicAddresses.revisionOf(id),
      })),
      success: [...values].map(([id, value]) => writeOf(id, value)),
    });
    await registry.applied(revision);
    return succeeded;
  }
}

function writeOf(id: string, value: object | undefined): Write {
  const key = publicAddressPrefix + id;
  return value === undefined ? { op: "delete", key } : putRecord(key, value);
}
