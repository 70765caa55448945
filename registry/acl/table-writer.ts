/**
 * Creates, changes and deletes the ACL records of one kind. Names and secrets are unique: each has its own key, which
 * is written only if absent, so that two servers cannot assign it twice.
 *
 * Always holds: a write resolves when this process's registry has applied it, so that it takes effect at once.
 */
import type { Clock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { Quota } from "../../base/queue/index.ts";
import { type Compare, putRecord, type Store, type Write } from "../../store/index.ts";
import { applied } from "../own-write.ts";
import type { RegistryReads } from "../reads.ts";
import { transaction } from "../transaction.ts";
import { writeQueue } from "../write-queue.ts";
import { aclChecks, aclLimits, assertText, full, invalid } from "./acl-checks.ts";
import { layouts, recordKey, uniqueKey } from "./acl-codec.ts";
import {
  type AclEntry,
  type AclKind,
  type AclRecords,
  aclTitles,
  anonymousTokenId,
  type BindingRuleEntry,
  builtinPolicies,
  type RoleEntry,
  type TokenEntry,
} from "./acl-model.ts";

export interface AclWriterOptions {
  readonly store: Store;
  readonly registry: RegistryReads;
  readonly clock: Clock;
  /** The writer copies the entries of Consul. */
  readonly isImport?: boolean;
}

/** A policy keeps its origin through edits, because tools such as Terraform write it again with Consul's meaning in mind. */
function withOrigin<Content>(record: Content, isFromConsul: boolean): Content {
  return isFromConsul ? { ...record, isFromConsul } : record;
}

/** All methods throw REGISTRY_INVALID, and REGISTRY_CONTENDED if a concurrent write wins. */
export class TableWriter<Kind extends AclKind> {
  readonly #kind: Kind;
  readonly #options: AclWriterOptions;
  readonly #quota: Quota;

  constructor(kind: Kind, options: AclWriterOptions) {
    this.#kind = kind;
    this.#options = options;
    this.#quota = new Quota(aclLimits[`${kind}Max`], () => this.#table.size, writeQueue());
  }

  /** @param onceKey is written together with the record, and must not exist yet. @throws REGISTRY_LIMIT */
  create(given: AclRecords[Kind], onceKey?: string): Promise<AclEntry<Kind>> {
    const record = withOrigin(given, this.#kind === "policies" && this.#options.isImport === true);
    return this.#quota.run(async () => {
      const limit = `${this.#kind}Max` as const;
      if (this.#table.size >= aclLimits[limit]) throw full(`a new ${this.#noun}`, limit);
      const revision = await this.#replace(record.id, undefined, record, onceKey);
      return { ...record, createIndex: revision, modifyIndex: revision };
    });
  }

  async update(current: AclEntry<Kind>, given: AclRecords[Kind]): Promise<AclEntry<Kind>> {
    const record = withOrigin(given, "isFromConsul" in current);
    const revision = await this.#replace(current.id, current, record);
    return { ...record, createIndex: current.createIndex, modifyIndex: revision };
  }

  /** Links to the entry remain in other records, and are ignored there. */
  async delete(current: AclEntry<Kind>): Promise<void> {
    if (this.#kind === "tokens" && current.id === anonymousTokenId)
      throw invalid("Delete operation not permitted on the anonymous token");
    await this.#replace(current.id, current, undefined);
  }

  async #replace(
    id: string,
    current?: AclEntry<Kind>,
    next?: AclRecords[Kind],
    onceKey?: string,
  ): Promise<number> {
    const { store, registry, clock } = this.#options;
    if (this.#kind === "policies" && builtinPolicies.some((policy) => policy.id === id))
      throw invalid("change a policy: built-in policies cannot change; create another one");
    if (next) this.#check(next);
    if (current && (next || this.#kind !== "tokens")) await this.#assertConfined(current, next);

    const key = recordKey(this.#kind, id);
    // A built-in entry that was never written has index 0.
    const compare: Compare[] = [
      current?.modifyIndex ? { key, modRevision: current.modifyIndex } : { key, exists: false },
    ];
    const writes: Write[] = [next ? putRecord(key, next) : { op: "delete", key }];
    const claim = (claimed: string) => {
      compare.push({ key: claimed, exists: false });
      writes.push({ op: "put", key: claimed, value: new TextEncoder().encode(id) });
    };
    const [before, after] = [current, next].map((record) => record && uniqueKey<Kind>(this.#kind, record));
    if (before && before !== after) writes.push({ op: "delete", key: before });
    if (after && before !== after) claim(after);
    if (onceKey) claim(onceKey);

    const { succeeded, revision } = await store.txn(transaction(compare, writes));
    await applied(registry, clock, revision);
    if (succeeded) return revision;
    // The registry now has the winning write, which may have taken the name.
    if (next) this.#check(next);
    throw new FabricError(
      "REGISTRY_CONTENDED",
      `write the ${this.#noun}: it was changed concurrently; read it again and retry`,
    );
  }

  /** Loads its code only in a fabric with tenants. */
  async #assertConfined(current: AclEntry<Kind>, next: AclRecords[Kind] | undefined): Promise<void> {
    const { acl, tenancy } = this.#options.registry;
    if (tenancy.isEmpty) return;
    const { assertKeepsTenant, assertLoginsStayConfined, assertStaysConfined } = await import(
      "./tenant-logins.ts"
    );
    if (this.#kind === "tokens") assertKeepsTenant(current as TokenEntry, next as AclRecords["tokens"], acl);
    if (this.#kind === "roles")
      assertStaysConfined(current as RoleEntry, next as AclRecords["roles"] | undefined, acl);
    if (this.#kind === "bindingRules")
      assertLoginsStayConfined(
        current as BindingRuleEntry,
        next as AclRecords["bindingRules"] | undefined,
        acl,
      );
  }

  #check(record: AclRecords[Kind]): void {
    assertText("Description", record.description);
    aclChecks[this.#kind](record, this.#options.registry.acl);
    const { unique } = layouts[this.#kind];
    const owner = unique && this.#table.find(unique.of(record));
    if (!owner || owner.id === record.id) return;
    const title = aclTitles[this.#kind];
    const field = "name" in record ? `Name ${JSON.stringify(record.name)}` : "this SecretID";
    throw invalid(`Invalid ${title}: A ${title} with ${field} already exists`);
  }

  get #table() {
    return this.#options.registry.acl[this.#kind];
  }

  get #noun(): string {
    return aclTitles[this.#kind].toLowerCase();
  }
}
