/**
 * Keeps a restore into a running fabric from giving an entry to another owner than it had in the backup. The operator counts as
 * one more owner, and a successor as another one than its predecessor. Pure.
 *
 * Always holds: if the backup has such an entry, the restore neither writes nor deletes it, nor any other lasting entry of that tenant's name.
 * A set with such a member is left alone as a whole, because the servers would write that member.
 */
import {
  identityOf,
  readTenant,
  Tenancy,
  type TenantNames,
  tenantOfKey,
  tenantOfName,
  tenantsPrefix,
} from "../../base/tenancy/index.ts";
import { count, someOf } from "../../base/text/index.ts";
import { parseKey } from "../keys.ts";
import { tenantsOfMember } from "../tenancy/member-tenants.ts";
import { decodeNetwork } from "../tenancy/tenancy-state.ts";
import { nodeOf, type SnapshotRecord } from "./snapshot-records.ts";
import { entriesIn, type UserEntry } from "./user-entries.ts";

/** A tenant as a backup records it. */
export interface SavedTenant {
  readonly name: string;
  readonly createdAtMs: number;
  readonly networks: readonly string[];
}

/** The entries of a backup that a restore has left out because of one tenant. */
export interface LeftOut {
  readonly tenant: string;
  readonly entries: number;
  readonly reason: string;
}

export function savedTenants(tenancy: Tenancy): readonly SavedTenant[] {
  return [...tenancy.tenants.values()].map(({ name, createdAtMs }) => ({
    name,
    createdAtMs,
    networks: tenancy.networksOf(name).map((network) => network.name),
  }));
}

/** The time of a backup, and its tenants if it records them. A client that adopts sends neither. */
export interface BackupOrigin {
  readonly at: string;
  readonly tenants?: readonly SavedTenant[] | undefined;
}

/**
 * Returns the tenants that owned the entries of a backup, or undefined if each entry goes to the current owner of its name.
 * A snapshot of 0.9.0 records no tenants. Those that are older than it stand in for them, and removed ones stay unknown.
 */
export function tenantsAt(
  { at, tenants }: BackupOrigin,
  tenancy: Tenancy,
): readonly SavedTenant[] | undefined {
  if (tenants) return tenants;
  const atMs = Date.parse(at);
  if (Number.isNaN(atMs)) return undefined;
  return savedTenants(tenancy).filter(({ createdAtMs }) => createdAtMs <= atMs);
}

/** Takes the records of a complete backup, of any release. */
export function tenantsInStore(records: readonly SnapshotRecord[]): readonly SavedTenant[] {
  const tenants = records.flatMap(
    ({ key, value }) => (key.startsWith(tenantsPrefix) && readTenant(key, value)) || [],
  );
  const networks = records.flatMap(
    ({ key, value }) => (parseKey(key)?.kind === "network" && decodeNetwork(value)) || [],
  );
  return savedTenants(new Tenancy(new Map(tenants.map((tenant) => [tenant.name, tenant])), networks));
}

export function leftOutText({ entries, reason }: LeftOut): string {
  return `left out ${count(entries, "entry", "entries")}: ${reason}`;
}

/** Returns the owners of some names among these tenants, always in the same order. */
type OwnersOf = (
  tenants: TenantNames,
  ofNetwork: (network: string) => string | undefined,
) => readonly (string | undefined)[];

export class SavedOwners {
  readonly #saved: ReadonlyMap<string, SavedTenant>;
  readonly #networks: ReadonlyMap<string, string>;
  readonly #tenancy: Tenancy;
  /** The number of the backup's entries that would change their owner, by tenant. */
  readonly #counts = new Map<string, number>();
  /** The operator's sets of the backup that have a member whose owner would change, each with that tenant. */
  readonly #sets = new Map<string, string>();

  /** `entries` are the chosen ones of the backup. */
  constructor(saved: readonly SavedTenant[], tenancy: Tenancy, entries: readonly UserEntry[]) {
    this.#saved = new Map(saved.map((tenant) => [tenant.name, tenant]));
    this.#networks = new Map(
      saved.flatMap(({ name, networks }) => networks.map((network) => [network, name])),
    );
    this.#tenancy = tenancy;
    for (const entry of entries) {
      const tenant = this.#changedTenantOf(entry) ?? this.#noteSet(entry);
      if (tenant !== undefined) this.#counts.set(tenant, (this.#counts.get(tenant) ?? 0) + 1);
    }
  }

  get leftOut(): readonly LeftOut[] {
    return [...this.#counts].map(([tenant, entries]) => {
      const sets = [...this.#sets].flatMap(([set, concerned]) => (concerned === tenant ? set : []));
      const ofSets =
        sets.length > 0 ? `. That includes all of set ${someOf(sets)}, which names the tenant` : "";
      return { tenant, entries, reason: this.#reason(tenant) + ofSets };
    });
  }

  /** Returns the cause and the fix if the restore must leave the entry alone, which may also be a current one. */
  refusal(entry: UserEntry): string | undefined {
    const tenant =
      this.#changedTenantOf(entry) ?? (entry.kind === "set" ? this.#sets.get(entry.name) : undefined);
    return tenant !== undefined && this.#counts.has(tenant) ? this.#reason(tenant) : undefined;
  }

  /** Returns the records that replace all user data: those of the backup, and the current ones that must stay. */
  replacement(
    saved: readonly SnapshotRecord[],
    current: readonly SnapshotRecord[],
  ): readonly SnapshotRecord[] {
    const isLeftAlone = (record: SnapshotRecord) => entriesIn([record]).some((entry) => this.refusal(entry));
    const kept = current.filter(isLeftAlone);
    const nodes = new Set(kept.map(({ key }) => nodeOf(parseKey(key))));
    const theirNodes = current.filter(({ key }) => {
      const parts = parseKey(key);
      return parts?.kind === "node" && nodes.has(parts.node);
    });
    const all = [...theirNodes, ...saved.filter((record) => !isLeftAlone(record)), ...kept];
    return [...new Map(all.map((record) => [record.key, record])).values()];
  }

  #changedTenantOf(entry: UserEntry): string | undefined {
    return this.#changedTenant((tenants, ofNetwork) => [tenantOf(entry, tenants, ofNetwork)]);
  }

  /** Returns a tenant for which a member of the set would change its owner, and remembers the set. */
  #noteSet({ kind, name, data }: UserEntry): string | undefined {
    if (kind !== "set") return undefined;
    const tenant = this.#changedTenant((tenants, ofNetwork) =>
      data.members.flatMap((member) => tenantsOfMember(Object(member), tenants, ofNetwork)),
    );
    if (tenant !== undefined) this.#sets.set(name, tenant);
    return tenant;
  }

  /** Returns the tenant that had one of the names or has it now, unless both are the same for every name. */
  #changedTenant(ownersOf: OwnersOf): string | undefined {
    const tenancy = this.#tenancy;
    const ofSavedNetwork = (network: string) => this.#networks.get(network);
    // A missing network would be created again for the tenant of the same name.
    const ofNetwork = (network: string) =>
      tenancy.networks.some(({ name }) => name === network)
        ? tenancy.ofNetwork(network)
        : ofSavedNetwork(network);
    const current = ownersOf(tenancy.tenants, ofNetwork);
    for (const [index, owner] of ownersOf(this.#saved, ofSavedNetwork).entries()) {
      const before = this.#saved.get(owner ?? "");
      const after = tenancy.tenants.get(current[index] ?? "");
      if ((before && identityOf(before)) !== (after && identityOf(after))) return (before ?? after)?.name;
    }
    return undefined;
  }

  #reason(tenant: string): string {
    const before = this.#saved.get(tenant);
    const now = this.#tenancy.tenants.get(tenant);
    if (!now)
      return `tenant ${tenant} of the backup does not exist here; --adopt gives its entries to the operator`;
    return before && before.createdAtMs !== now.createdAtMs
      ? `tenant ${tenant} is not the one of the backup; --adopt gives it the earlier one's entries`
      : `names of tenant ${tenant} have changed their owner since the backup; --adopt restores them for the current one`;
  }
}

function tenantOf(
  { kind, name, data }: UserEntry,
  tenants: TenantNames,
  ofNetwork: (network: string) => string | undefined,
): string | undefined {
  switch (kind) {
    case "key":
    case "history rule":
      return tenantOfKey(name, tenants);
    case "query":
    case "service":
    case "set":
      return tenantOfName(data.name, tenants);
    case "check":
      return tenantOfName(data.serviceName, tenants);
    case "policy":
      return ofNetwork(data.metadata.namespace ?? "");
    case "node":
      return undefined;
    default:
      return kind satisfies never;
  }
}
