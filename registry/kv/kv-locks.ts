/**
 * Locks and unlocks keys with Consul's rules. A holder that locks again keeps the LockIndex, and a new holder
 * increases it. The result is false if another session holds the lock or a lock delay is running. Only the holder can
 * unlock.
 *
 * A lock is written on condition that the key and the session are unchanged. A refusal is returned only by a registry
 * that has caught up with the store.
 */
import { again, type Compare, retry, type Store } from "../../store/index.ts";
import { kvKey, sessionKey } from "../keys.ts";
import type { RegistryReads } from "../reads.ts";
import { sessionInvalid } from "../session/plan-session.ts";
import { contention, transaction } from "../transaction.ts";
import { writeQueue } from "../write-queue.ts";
import type { KvWriteResult } from "../writes.ts";
import { encodeKv } from "./kv-codec.ts";
import { decideWrite, type KvChange } from "./kv-rules.ts";

export type LockChange = Extract<KvChange, { kind: "lock" | "unlock" }>;

export class KvLocks {
  readonly #store: Store;
  readonly #registry: RegistryReads;
  readonly #queue = writeQueue();

  constructor(store: Store, registry: RegistryReads) {
    this.#store = store;
    this.#registry = registry;
  }

  /** `onlyIf` is that of `KvPutOptions`. @throws REGISTRY_SESSION_INVALID, REGISTRY_CONTENDED */
  async write(key: string, change: LockChange, onlyIf?: readonly Compare[]): Promise<KvWriteResult> {
    const result = await this.#write(key, change, false, onlyIf);
    if (result.succeeded || onlyIf) return result;
    // Outside the key's queue, so that contenders share one round trip and the holder's release does not wait for it.
    await this.#registry.barrier();
    return this.#write(key, change, true);
  }

  /** `isSure`: the registry has caught up with the store since the request arrived. */
  #write(
    key: string,
    change: LockChange,
    isSure: boolean,
    onlyIf?: readonly Compare[],
  ): Promise<KvWriteResult> {
    return this.#queue.run(key, () =>
      retry<KvWriteResult>(contention(`lock ${JSON.stringify(key)}`, { key }), async () => {
        const planned = this.#plan(key, change, isSure);
        if (planned.kind === "no") return { revision: this.#registry.index, succeeded: false };
        const { succeeded, revision } = await this.#store.txn(
          transaction(
            [...planned.compare, ...(onlyIf ?? [])],
            planned.value ? [{ op: "put", key: kvKey(key), value: planned.value }] : [],
          ),
        );
        if (succeeded) return { revision, succeeded };
        if (onlyIf) return { revision: this.#registry.index, succeeded };
        await this.#registry.applied(revision);
        return again;
      }),
    );
  }

  #plan(key: string, change: LockChange, isSure: boolean) {
    const entry = this.#registry.kv(key);
    const compare: Compare[] = [
      entry ? { key: kvKey(key), modRevision: entry.modifyIndex } : { key: kvKey(key), exists: false },
    ];
    if (change.session === "") throw sessionInvalid("missing session");
    if (change.kind === "lock") {
      // A delay begins with a change of its key, which the comparison finds, unless the key has come and gone.
      const mayMissDelay = !entry && !isSure && !this.#registry.isAlwaysCurrent;
      if (mayMissDelay || this.#registry.isLockDelayed(key)) return { kind: "no" } as const;
      const session = this.#registry.session(change.session);
      if (!session || session.ending) {
        if (isSure) throw sessionInvalid(`invalid session ${JSON.stringify(change.session)}`);
        return { kind: "no" } as const;
      }
      compare.push({ key: sessionKey(session.id), modRevision: session.modifyIndex });
    }
    const decision = decideWrite(entry, change);
    if (decision.kind === "refused") return { kind: "no" } as const;
    const value = decision.kind === "write" ? encodeKv(decision.record) : undefined;
    return { kind: "write", compare, value } as const;
  }
}
