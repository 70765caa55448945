/** Stored and built-in ACL records in memory, by id and by name or secret. */

import { readTenant, type Tenants, tenantsPrefix } from "../../base/tenancy/index.ts";
import { levelIn, levelKey, levels, type StoreItem } from "../../store/index.ts";
import { bootstrapKey, decodeAcl, dnsRightsKey, layouts, recordKey } from "./acl-codec.ts";
import { type AclEntry, type AclKind, anonymousToken, builtinPolicies } from "./acl-model.ts";

export interface AclTableReads<Entry> {
  readonly size: number;
  get(id: string): Entry | undefined;
  /** Finds a token by its secret, and any other entry by its name in any case. */
  find(nameOrSecret: string): Entry | undefined;
  /** Returns built-in entries first, then the others by age, oldest first. */
  list(): readonly Entry[];
}

export type AclTables = { readonly [Kind in AclKind]: AclTableReads<AclEntry<Kind>> };

export interface AclReads extends AclTables {
  /** Increases with each change. */
  readonly version: number;
  readonly isBootstrapped: boolean;
  /** Whether DNS has the rights of `builtin/dns` without a token. */
  readonly hasDnsOwnRights: boolean;
  /** Whether the fabric is at the level of this release (store/level.ts). */
  readonly isRaised: boolean;
  /** The same object until a tenant changes. */
  readonly tenants: Tenants;
  /** Returns the revision of the record with this store key; 0 if there is none. */
  revisionOf(key: string): number;
}

export class AclState implements AclReads {
  readonly tokens = new AclTable("tokens", [anonymousToken]);
  readonly policies = new AclTable("policies", builtinPolicies);
  readonly roles = new AclTable("roles");
  readonly authMethods = new AclTable("authMethods");
  readonly bindingRules = new AclTable("bindingRules");
  hasDnsOwnRights = false;
  isRaised = false;
  /** Revisions by store key. */
  readonly #stored = new Map<string, number>();
  readonly #mark: () => void;
  #version = 0;
  #tenants: Tenants = new Map();

  constructor(mark: () => void) {
    this.#mark = mark;
  }

  get version(): number {
    return this.#version;
  }

  get isBootstrapped(): boolean {
    return this.#stored.has(bootstrapKey);
  }

  get tenants(): Tenants {
    return this.#tenants;
  }

  /** Returns false for a damaged record. */
  put(item: StoreItem): boolean {
    const tenant = item.key.startsWith(tenantsPrefix) && readTenant(item.key, item.value);
    if (tenant) this.#tenants = new Map(this.#tenants).set(tenant.name, tenant);
    if (this.#tableOf(item.key)?.put(item) === false) return false;
    if (item.key === dnsRightsKey) this.hasDnsOwnRights = Buffer.from(item.value).toString() === "own";
    if (item.key === levelKey) this.isRaised = levelIn(item.value) >= levels.own;
    this.#stored.set(item.key, item.modRevision);
    this.#changed();
    return true;
  }

  delete(key: string): void {
    if (!this.#stored.delete(key)) return;
    this.#tableOf(key)?.delete(key);
    if (key === dnsRightsKey) this.hasDnsOwnRights = false;
    if (key === levelKey) this.isRaised = false;
    if (key.startsWith(tenantsPrefix))
      this.#tenants = new Map([...this.#tenants].filter(([name]) => tenantsPrefix + name !== key));
    this.#changed();
  }

  keys(): Iterable<string> {
    return this.#stored.keys();
  }

  revisionOf(key: string): number {
    return this.#stored.get(key) ?? 0;
  }

  #tableOf(key: string) {
    const tables = [this.tokens, this.policies, this.roles, this.authMethods, this.bindingRules];
    return tables.find(({ kind }) => key.startsWith(layouts[kind].prefix));
  }

  #changed(): void {
    this.#version++;
    this.#mark();
  }
}

class AclTable<Kind extends AclKind> implements AclTableReads<AclEntry<Kind>> {
  readonly kind: Kind;
  readonly #builtins: readonly AclEntry<Kind>[];
  readonly #byKey = new Map<string, AclEntry<Kind>>();
  readonly #byUnique = new Map<string, AclEntry<Kind>>();
  #sorted: readonly AclEntry<Kind>[] | undefined;

  constructor(kind: Kind, builtins: readonly AclEntry<NoInfer<Kind>>[] = []) {
    this.kind = kind;
    this.#builtins = builtins;
    for (const entry of builtins) this.#replace(recordKey(kind, entry.id), entry);
  }

  get size(): number {
    return this.#byKey.size;
  }

  get(id: string): AclEntry<Kind> | undefined {
    return this.#byKey.get(recordKey(this.kind, id));
  }

  find(nameOrSecret: string): AclEntry<Kind> | undefined {
    return this.#byUnique.get(this.kind === "tokens" ? nameOrSecret : nameOrSecret.toLowerCase());
  }

  list(): readonly AclEntry<Kind>[] {
    this.#sorted ??= [...this.#byKey.values()].sort((a, b) => a.createIndex - b.createIndex);
    return this.#sorted;
  }

  put({ key, value, createRevision, modRevision }: StoreItem): boolean {
    const record = decodeAcl(this.kind, value);
    if (!record || recordKey(this.kind, record.id) !== key) return false;
    this.#replace(key, { ...record, createIndex: createRevision, modifyIndex: modRevision });
    return true;
  }

  /** A built-in entry returns to its default. */
  delete(key: string): void {
    const builtin = this.#builtins.find(({ id }) => recordKey(this.kind, id) === key);
    this.#replace(key, builtin);
  }

  #replace(key: string, entry: AclEntry<Kind> | undefined): void {
    const { unique } = layouts[this.kind];
    const previous = this.#byKey.get(key);
    // During a load, another entry may already have taken the name.
    if (unique && previous && this.#byUnique.get(unique.of(previous)) === previous)
      this.#byUnique.delete(unique.of(previous));
    if (unique && entry) this.#byUnique.set(unique.of(entry), entry);
    if (entry) this.#byKey.set(key, entry);
    else this.#byKey.delete(key);
    this.#sorted = undefined;
  }
}
