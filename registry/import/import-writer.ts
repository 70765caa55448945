/**
 * Writes keys and sessions as another store has them, with their holders and their IDs, which no request of a client can set.
 * The caller must be the only writer of keys and sessions. The changes are not atomic, and leave no history.
 */
import { Slots } from "../../base/queue/index.ts";
import type { Store, Write } from "../../store/index.ts";
import { inTransactions } from "../catalog/catalog-writer.ts";
import { encodeSession } from "../codec.ts";
import { kvKey, sessionKey, sessionTtlKey } from "../keys.ts";
import { encodeKv } from "../kv/kv-codec.ts";
import { recordLockDelay } from "../kv/lock-delays.ts";
import type { KvRecord } from "../model.ts";
import type { RegistryReads } from "../reads.ts";
import { leaseMsOf, planSession, type SessionSpec, whyInvalid } from "../session/plan-session.ts";

const writesInFlightMax = 8;

/** Each method resolves when the registry has its changes. They throw the errors of the store. */
export class ImportWriter {
  readonly #store: Store;
  readonly #registry: RegistryReads;

  constructor(store: Store, registry: RegistryReads) {
    this.#store = store;
    this.#registry = registry;
  }

  /** Returns why the session could not exist here, apart from its node and its checks. */
  static flawOf(spec: SessionSpec): string | undefined {
    try {
      leaseMsOf(spec);
      planSession(spec, "", undefined);
      return undefined;
    } catch (error) {
      return (error as Error).message;
    }
  }

  /** Returns why the session would end at once. */
  whyInvalid(spec: SessionSpec): string | undefined {
    return whyInvalid(this.#registry, spec);
  }

  writeKeys(records: readonly KvRecord[], deleted: readonly string[]): Promise<void> {
    return this.#write([
      ...deleted.map((key): Write => ({ op: "delete", key: kvKey(key) })),
      ...records.map((record): Write => ({ op: "put", key: kvKey(record.key), value: encodeKv(record) })),
    ]);
  }

  /** The TTL of each session starts now. */
  async writeSessions(sessions: ReadonlyMap<string, SessionSpec>): Promise<void> {
    const slots = new Slots(writesInFlightMax);
    const timers: Write[] = [];
    const plan = async ([id, spec]: readonly [string, SessionSpec]): Promise<Write> => {
      const leaseMs = leaseMsOf(spec);
      const lease = leaseMs === undefined ? undefined : (await this.#store.grantLease(leaseMs)).id;
      if (lease) timers.push({ op: "put", key: sessionTtlKey(id), value: new Uint8Array(0), lease });
      const node = this.#registry.node(spec.node)?.name ?? spec.node;
      return {
        op: "put",
        key: sessionKey(id),
        value: encodeSession(planSession({ ...spec, node }, id, lease)),
      };
    };
    const records = await Promise.all([...sessions].map((each) => slots.run(() => plan(each))));
    // A session without its timer would count as expired.
    await this.#write(timers);
    await this.#write(records);
  }

  /** Deletes the records only, so no key may name these sessions. */
  deleteSessions(ids: readonly string[]): Promise<void> {
    const keys = ids.flatMap((id) => [sessionKey(id), sessionTtlKey(id)]);
    return this.#write(keys.map((key) => ({ op: "delete", key })));
  }

  async delayLocks(keys: readonly string[], delayMs: number): Promise<void> {
    await this.#write(await recordLockDelay(this.#store, keys, delayMs));
  }

  async #write(writes: readonly Write[]): Promise<void> {
    const transactions = inTransactions(writes).values();
    const work = async () => {
      for (const success of transactions) await this.#store.txn({ success });
    };
    const results = await Promise.allSettled(Array.from({ length: writesInFlightMax }, work));
    for (const result of results) if (result.status === "rejected") throw result.reason;
    await this.#registry.barrier();
  }
}
