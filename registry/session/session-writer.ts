/**
 * Creates, renews and ends sessions.
 *
 * A session ends in two steps. The first step marks it as ending. Locking a key compares the session's revision, so
 * the session gets no new keys after that. The registry then catches up with that revision and knows every key that
 * the session holds. The second step releases the keys and deletes the session in one transaction, so that readers
 * see both or neither. Only if the keys do not fit into one transaction, several release them, and the last one
 * deletes the session. If a server dies in between, the mark remains, and another server continues
 * (expire-sessions.ts).
 */
import type { Clock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import {
  again,
  type Compare,
  retry,
  type Store,
  type StoreItem,
  type Txn,
  update,
  type Write,
} from "../../store/index.ts";
import { writesPerTxnMax } from "../catalog/catalog-writer.ts";
import { decodeSession, encodeSession } from "../codec.ts";
import { kvKey, liveKey, nodeKey, sessionKey, sessionTtlKey } from "../keys.ts";
import { encodeKv } from "../kv/kv-codec.ts";
import { recordLockDelay } from "../kv/lock-delays.ts";
import {
  type KvEntry,
  livenessCheckId,
  type NodeEntry,
  type SessionEntry,
  type SessionRecord,
} from "../model.ts";
import { deletionsOf } from "../query/query-rules.ts";
import type { RegistryReads } from "../reads.ts";
import { attemptsMax, contention, transaction } from "../transaction.ts";
import { writeQueue } from "../write-queue.ts";
import { leaseMsOf, planSession, type SessionSpec, sessionInvalid, whyInvalid } from "./plan-session.ts";
import { checksBehind, statusChange } from "./session-checks.ts";

/** Sessions; further ones return 429. */
export const sessionsMax = 50_000;
/** Maximum size of the values that one transaction rewrites to release their keys; half of the store's limit. */
const valueBytesMax = 2 * 1024 * 1024;

interface Created {
  readonly id: string;
  readonly revision: number;
}

export class SessionWriter {
  readonly #store: Store;
  readonly #registry: RegistryReads;
  readonly #clock: Clock;
  readonly #newId: () => string;
  readonly #ends = writeQueue();
  readonly #max: number;

  constructor(store: Store, registry: RegistryReads, clock: Clock, newId: () => string, max: number) {
    this.#clock = clock;
    this.#max = max;
    this.#store = store;
    this.#registry = registry;
    this.#newId = newId;
  }

  async create(spec: SessionSpec): Promise<Created> {
    const leaseMs = leaseMsOf(spec);
    if (this.#registry.status().sessions >= this.#max) {
      throw new FabricError(
        "REGISTRY_LIMIT",
        `create session: the maximum of ${this.#max} sessions is reached; destroy unused ones, set a TTL, or raise limits.sessions`,
        { details: { limit: "sessionsMax", max: this.#max } },
      );
    }
    if (whyInvalid(this.#registry, spec) !== undefined) await this.#registry.barrier();
    return this.#withLease(spec, leaseMs, async (session) => {
      const created = await this.#write(session);
      const isFollowed = session.name !== "" && !this.#registry.node(session.node)?.fabric;
      return { id: session.id, revision: isFollowed ? await this.#updateChecks(session, created) : created };
    });
  }

  /**
   * Needs no confirmed memory, because the store compares everything on which the session depends. Returns undefined if
   * a condition has failed, or the session has other checks than its node's liveness; `create` must then decide.
   */
  async createIf(spec: SessionSpec, onlyIf: readonly Compare[]): Promise<Created | undefined> {
    const node = this.#registry.node(spec.node);
    const checks = [...spec.nodeChecks, ...spec.serviceChecks];
    const isPlain = node?.fabric && checks.every((id) => id === livenessCheckId);
    if (!isPlain || whyInvalid(this.#registry, spec) || this.#registry.status().sessions >= this.#max)
      return undefined;
    const isLive = checks.length > 0 ? [{ key: liveKey(node.name), exists: true }] : [];
    return this.#withLease(spec, leaseMsOf(spec), async (session) => {
      const { succeeded, revision } = await this.#store.txn(creation(session, node, [...isLive, ...onlyIf]));
      return succeeded ? { id: session.id, revision } : undefined;
    });
  }

  async renew(id: string): Promise<SessionEntry> {
    if (!this.#registry.session(id)) await this.#registry.barrier();
    const session = this.#registry.session(id);
    if (!session || session.ending || (session.lease !== undefined && !this.#registry.hasSessionTtl(id)))
      throw notFound(id);
    if (session.lease === undefined) return session;
    try {
      await this.#store.keepAlive(session.lease);
    } catch (cause) {
      if (cause instanceof FabricError && cause.code === "STORE_LEASE_NOT_FOUND") throw notFound(id);
      throw cause;
    }
    return session;
  }

  /** Returns the revision at which the session was deleted; undefined if it did not exist. */
  end(id: string): Promise<number | undefined> {
    return this.#ends.run(id, async () => {
      const { session, revision } = await this.#mark(id);
      if (!session) return undefined;
      await this.#updateChecks(session, revision);
      return this.#release(session, revision);
    });
  }

  /** Revokes the lease unless `write` has created the session. */
  async #withLease<Result extends Created | undefined>(
    spec: SessionSpec,
    leaseMs: number | undefined,
    write: (session: SessionRecord) => Promise<Result>,
  ): Promise<Result> {
    const id = this.#newId();
    const lease = leaseMs === undefined ? undefined : await this.#store.grantLease(leaseMs);
    let created: Result | undefined;
    try {
      created = await write(planSession(spec, id, lease?.id));
      return created;
    } finally {
      if (lease && !created) await this.#store.revokeLease(lease.id).catch(() => undefined);
    }
  }

  #write(session: SessionRecord): Promise<number> {
    return retry(contentionOf("create", session.id), async () => {
      const why = whyInvalid(this.#registry, session);
      const node = this.#registry.node(session.node);
      if (why !== undefined || !node) throw sessionInvalid(why ?? "Missing node registration");
      const { succeeded, revision } = await this.#store.txn(creation(session, node));
      if (succeeded) return revision;
      await this.#registry.applied(revision);
      return again;
    });
  }

  #mark(id: string): Promise<{ readonly session?: SessionRecord; readonly revision: number }> {
    const key = sessionKey(id);
    const mark = (item: StoreItem | undefined): { session?: SessionRecord; writes: Write[] } => {
      if (!item) return { writes: [] };
      const stored = decodeSession(item.value) ?? damaged(id);
      const session = { ...stored, ending: true };
      return { session, writes: stored.ending ? [] : [{ op: "put", key, value: encodeSession(session) }] };
    };
    return update(this.#store, key, contentionOf("end", id), mark);
  }

  /**
   * Updates the checks that follow the session, as long as its record stays that of revision `written`. Returns the revision of the
   * last change.
   */
  async #updateChecks(session: SessionRecord, written: number): Promise<number> {
    const unchanged: Compare = { key: sessionKey(session.id), modRevision: written };
    let known = written;
    for (let failures = 0; failures < attemptsMax;) {
      await this.#registry.applied(known);
      if (this.#registry.session(session.id)?.modifyIndex !== written) return known;
      const checks = checksBehind(this.#registry, session).slice(0, writesPerTxnMax);
      if (checks.length === 0) return known;
      const { compare, success } = statusChange(checks, session, this.#clock.wallMs());
      const { succeeded, revision } = await this.#store.txn(transaction([unchanged, ...compare], success));
      known = revision;
      if (!succeeded) failures++;
    }
    throw contentionOf("update the checks of", session.id).error();
  }

  /** Each chunk of keys has its own attempts. Another server may end the session too, and its progress counts. */
  async #release(session: SessionRecord, marked: number): Promise<number> {
    const key = sessionKey(session.id);
    let known = marked;
    let keys: readonly string[] = [];
    for (let attempt = 0; ; attempt++) {
      await this.#registry.applied(known);
      if (!this.#registry.session(session.id)) return known;
      if (keys.some((each) => this.#registry.kv(each)?.session !== session.id)) attempt = 0;
      if (attempt === attemptsMax) throw contentionOf("end", session.id).error();
      await this.#dropQueries(session);
      const locked = this.#registry.kvLockedBy(session.id, writesPerTxnMax + 1);
      const chunk = firstChunk(locked, session);
      const isLast = chunk.length === locked.length;
      const gone: Write[] = [
        { op: "delete", key },
        { op: "delete", key: sessionTtlKey(session.id) },
      ];
      keys = chunk.map((entry) => entry.key);
      const delay = await recordLockDelay(this.#store, keys, session.lockDelayMs);
      const { succeeded, revision } = await this.#store.txn(
        transaction(
          [{ key, modRevision: marked }, ...chunk.map(unchangedEntry)],
          [...chunk.map((entry) => release(entry, session)), ...delay, ...(isLast ? gone : [])],
        ),
      );
      known = revision;
      if (!succeeded || !isLast) continue;
      if (session.lease !== undefined) await this.#store.revokeLease(session.lease).catch(() => undefined);
      return revision;
    }
  }

  /** Deletes the session's queries before the session, so that readers never see queries of a deleted session. */
  async #dropQueries(session: SessionRecord): Promise<void> {
    const writes = this.#registry
      .queries()
      .filter((query) => query.session === session.id)
      .flatMap(deletionsOf);
    for (let start = 0; start < writes.length; start += writesPerTxnMax)
      await this.#store.txn(transaction([], writes.slice(start, start + writesPerTxnMax)));
  }
}

function creation(session: SessionRecord, node: NodeEntry, onlyIf: readonly Compare[] = []): Txn {
  const key = sessionKey(session.id);
  const writes: Write[] = [{ op: "put", key, value: encodeSession({ ...session, node: node.name }) }];
  if (session.lease !== undefined)
    writes.push({
      op: "put",
      key: sessionTtlKey(session.id),
      value: new Uint8Array(0),
      lease: session.lease,
    });
  const unchanged: Compare = { key: nodeKey(node.name), modRevision: node.modifyIndex };
  return transaction([unchanged, { key, exists: false }, ...onlyIf], writes);
}

function firstChunk(locked: readonly KvEntry[], { behavior }: SessionRecord): readonly KvEntry[] {
  let bytes = 0;
  const fits = locked.slice(0, writesPerTxnMax).findIndex(({ value }, at) => {
    bytes += behavior === "release" ? value.length : 0;
    return at > 0 && bytes > valueBytesMax;
  });
  return locked.slice(0, fits < 0 ? writesPerTxnMax : fits);
}

function unchangedEntry({ key, modifyIndex }: KvEntry): Compare {
  return { key: kvKey(key), modRevision: modifyIndex };
}

function release({ key, value, flags, lockIndex }: KvEntry, { behavior }: SessionRecord): Write {
  if (behavior === "delete") return { op: "delete", key: kvKey(key) };
  return { op: "put", key: kvKey(key), value: encodeKv({ value, flags, lockIndex }) };
}

/** Stands for a damaged session record, with default behaviour. The keys that it holds are found by its id. */
function damaged(id: string): SessionRecord {
  return {
    id,
    name: "",
    node: "",
    behavior: "release",
    lockDelayMs: 0,
    ttl: "",
    nodeChecks: [],
    serviceChecks: [],
    ending: false,
  };
}

function notFound(id: string): FabricError {
  return new FabricError("REGISTRY_SESSION_NOT_FOUND", `Session id '${id}' not found`);
}

function contentionOf(action: string, id: string) {
  return contention(`${action} session "${id}"`, { session: id });
}
