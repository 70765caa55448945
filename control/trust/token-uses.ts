/**
 * Spends the uses of join tokens. Every join with one token compares the same record, so only one transaction at a time
 * can succeed. Joins that wait for the same token therefore share a transaction.
 *
 * Always holds: a use is counted in the transaction that has the join's own conditions and writes. The count is therefore
 * exact with any number of servers, and after any crash.
 *
 * Cost: one round trip per group, and one more for each group of another server that was faster.
 */

import { detach } from "../../base/defects/index.ts";
import {
  again,
  type Compare,
  type Operation,
  parseRecord,
  putRecord,
  retry,
  type Store,
  type StoreItem,
} from "../../store/index.ts";
import { contention } from "./contention.ts";
import type { TokenRecord } from "./join-tokens.ts";

export interface TokenUse {
  readonly node: string;
  /** The token's record, whose secret and lifetime the caller has checked. */
  readonly token: StoreItem;
  readonly compare: readonly Compare[];
  readonly writes: readonly Operation[];
}

interface Waiting extends TokenUse {
  readonly result: PromiseWithResolvers<boolean>;
}

/** Comparisons and writes of the joins in one transaction. Consul accepts 64 operations, and the token needs some. */
const operationsMax = 56;
/** Each lost race means that another server has admitted nodes, so a group may lose many before it gives up. */
const attemptsMax = 100;

export class TokenUses {
  readonly #store: Store;
  /** By the key of the token. */
  readonly #queues = new Map<string, Waiting[]>();

  constructor(store: Store) {
    this.#store = store;
  }

  /** Returns false if nothing was written, because the token or a record of a join has changed. @throws errors of the store */
  spend(use: TokenUse): Promise<boolean> {
    const waiting = { ...use, result: Promise.withResolvers<boolean>() };
    const queue = this.#queues.get(use.token.key);
    if (queue) queue.push(waiting);
    else detach("count the uses of a join token", this.#drain(use.token, [waiting]));
    return waiting.result.promise;
  }

  async #drain(first: StoreItem, queue: Waiting[]): Promise<void> {
    this.#queues.set(first.key, queue);
    let token: StoreItem | undefined = first;
    while (token && queue.length > 0) {
      let group: readonly Waiting[] = [];
      try {
        const isWritten = await retry(
          { ...contention("count the use of a token"), attemptsMax },
          async () => {
            const before: StoreItem | undefined = token;
            if (!before) return false;
            group = nextGroup(queue, parseRecord<TokenRecord>(before).usesLeft);
            const { succeeded, after } = await this.#write(before, group);
            token = after;
            return succeeded || (after?.modRevision === before.modRevision ? false : again);
          },
        );
        for (const { result } of group) result.resolve(isWritten);
      } catch (error) {
        // The joins behind the group would each wait for the same store, long after their clients have given up.
        group = [...queue];
        for (const { result } of group) result.reject(error);
      }
      for (const done of group) queue.splice(queue.indexOf(done), 1);
    }
    this.#queues.delete(first.key);
    for (const { result } of queue) result.resolve(false);
  }

  async #write(token: StoreItem, group: readonly Waiting[]) {
    const { key, modRevision } = token;
    const record = parseRecord<TokenRecord>(token);
    const usesLeft = record.usesLeft - group.length;
    const conditions = new Map(
      group.flatMap(({ compare }) => compare).map((one) => [JSON.stringify(one), one]),
    );
    const { succeeded, results } = await this.#store.txn({
      compare: [{ key, modRevision }, ...conditions.values()],
      success: [
        ...group.flatMap(({ writes }) => writes),
        usesLeft > 0 ? putRecord(key, { ...record, usesLeft }) : { op: "delete", key },
        { op: "get", key },
      ],
      failure: [{ op: "get", key }],
    });
    const last = results.at(-1);
    return { succeeded, after: last?.op === "get" ? last.item : undefined };
  }
}

/** Two joins under one name would both pass their conditions, so they never share a transaction. */
function nextGroup(queue: readonly Waiting[], usesLeft: number): readonly Waiting[] {
  const group = new Map<string, Waiting>();
  let operations = 0;
  for (const waiting of queue) {
    if (group.has(waiting.node)) continue;
    operations += waiting.compare.length + waiting.writes.length;
    if (group.size > 0 && (group.size >= usesLeft || operations > operationsMax)) break;
    group.set(waiting.node, waiting);
  }
  return [...group.values()];
}
