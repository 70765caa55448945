/**
 * Creates, changes and deletes prepared queries. Names are unique. Each name has its own key, which is written only
 * if absent, so that two servers cannot assign it twice.
 */
import { FabricError } from "../../base/errors/index.ts";
import { again, type Compare, retry, type Store, type Write } from "../../store/index.ts";
import { encodeQuery } from "../codec.ts";
import { queryKey, queryNameKey, sessionKey } from "../keys.ts";
import type { QueryEntry, QueryRecord, SessionEntry } from "../model.ts";
import type { RegistryReads } from "../reads.ts";
import { contention, transaction } from "../transaction.ts";
import { assertQuery, isNamed, queriesMax } from "./query-rules.ts";

export class QueryWriter {
  readonly #store: Store;
  readonly #registry: RegistryReads;
  readonly #newId: () => string;

  constructor(store: Store, registry: RegistryReads, newId: () => string) {
    this.#store = store;
    this.#registry = registry;
    this.#newId = newId;
  }

  /** The query gets a new ID instead of `wished` if that is the ID or the name of another query. */
  async create(
    spec: Omit<QueryRecord, "id">,
    wished?: string,
  ): Promise<{ readonly id: string; readonly revision: number }> {
    if (this.#registry.queries().length >= queriesMax) {
      throw new FabricError(
        "REGISTRY_LIMIT",
        `create a prepared query: the maximum of ${queriesMax} queries is reached; delete unused ones`,
        { details: { limit: "queriesMax", max: queriesMax } },
      );
    }
    const isFree =
      wished !== undefined && !this.#registry.query(wished) && !this.#registry.queryNamed(wished);
    const id = isFree ? wished : this.#newId();
    const whenPresent = () => {
      // Another client has taken the ID meanwhile.
      if (isFree) throw new FabricError("REGISTRY_INVALID", `create prepared query ${id}: the ID is in use`);
    };
    return { id, revision: await this.#write(id, { ...spec, id }, undefined, whenPresent) };
  }

  /** @throws REGISTRY_QUERY_NOT_FOUND */
  update(id: string, spec: Omit<QueryRecord, "id">): Promise<number> {
    return this.#write(id, { ...spec, id }, () => {
      throw new FabricError("REGISTRY_QUERY_NOT_FOUND", "Query not found", { details: { id } });
    });
  }

  /** Does nothing if the query does not exist. */
  delete(id: string): Promise<number> {
    return this.#write(id, undefined, () => undefined);
  }

  async #write(
    id: string,
    record: QueryRecord | undefined,
    whenAbsent?: () => void,
    whenPresent?: () => void,
  ): Promise<number> {
    if (record) assertQuery(record);
    const value = record && encodeQuery(record);
    let isSure = false;
    return retry(contention(`write prepared query ${id}`), async () => {
      const existing = this.#registry.query(id);
      if (existing) whenPresent?.();
      const owner = record && isNamed(record) ? this.#registry.queryNamed(record.name) : undefined;
      if ((!existing && whenAbsent) || (owner && owner.id !== id)) {
        if (!isSure) {
          await this.#registry.barrier();
          isSure = true;
          return again;
        }
        if (owner && owner.id !== id)
          throw new FabricError("REGISTRY_INVALID", `name '${record?.name}' aliases an existing query name`);
        whenAbsent?.();
        return this.#registry.index;
      }
      const session = record && this.#sessionOf(record);
      if (session === "unknown" && !isSure) {
        await this.#registry.barrier();
        isSure = true;
        return again;
      }
      if (session === "unknown")
        throw new FabricError(
          "REGISTRY_SESSION_INVALID",
          `invalid session ${JSON.stringify(record?.session)}`,
        );
      const { compare, writes } = plan(id, existing, record, value);
      if (session) compare.push({ key: sessionKey(session.id), modRevision: session.modifyIndex });
      const { succeeded, revision } = await this.#store.txn(transaction(compare, writes));
      if (succeeded) return revision;
      await this.#registry.applied(revision);
      isSure = true;
      return again;
    });
  }

  /** The queries of a session are deleted with it, and an ending session accepts no new ones. */
  #sessionOf({ session }: QueryRecord): SessionEntry | "unknown" | undefined {
    if (session === "") return undefined;
    const existing = this.#registry.session(session);
    return existing && !existing.ending ? existing : "unknown";
  }
}

function plan(
  id: string,
  existing: QueryEntry | undefined,
  record: QueryRecord | undefined,
  value: Uint8Array | undefined,
): { readonly compare: Compare[]; readonly writes: Write[] } {
  const key = queryKey(id);
  const compare: Compare[] = [existing ? { key, modRevision: existing.modifyIndex } : { key, exists: false }];
  const writes: Write[] = value ? [{ op: "put", key, value }] : [{ op: "delete", key }];
  const [before, after] = [existing, record].map((one) => one && isNamed(one) && queryNameKey(one.name));
  if (before !== after) {
    if (before) writes.push({ op: "delete", key: before });
    if (after) {
      compare.push({ key: after, exists: false });
      writes.push({ op: "put", key: after, value: new TextEncoder().encode(id) });
    }
  }
  return { compare, writes };
}
