/**
 * Sends concurrent writes of one key to a distant store without waiting for each other.
 * An ordinary write compares the revision that the previous one has returned, so
 * twenty writes would take twenty round trips. A write in the pipeline compares the bytes that the previous one will store.
 *
 * Always holds: each write has a transaction of its own, which is right for the bytes that it compares. The order of arrival
 * therefore affects only the speed. A write is sent again only after its comparison has failed.
 */
import type { Clock } from "../../base/clock/index.ts";
import type { Store, TxnResult } from "../../store/index.ts";
import { kvKey } from "../keys.ts";
import type { KvRecord } from "../model.ts";
import type { RegistryReads } from "../reads.ts";
import { transaction } from "../transaction.ts";
import type { KvPutOptions, KvWriteResult } from "../writes.ts";
import { decodeKv, encodeKv } from "./kv-codec.ts";
import { decideWrite } from "./kv-rules.ts";

export const pipelineLimits = {
  /** Writes of one key that are on their way to a distant store together. */
  pipelineWritesMax: 64,
  /** Size of a value above which a write waits for the previous one. */
  pipelineValueBytesMax: 16 * 1024,
  /** Interval between these writes, because etcd applies simultaneous requests in any order. */
  pipelineGapMs: 4,
  /** The interval doubles up to this time whenever a write has overtaken another. */
  pipelineGapMaxMs: 32,
  /** Attempts of such a write, after which it waits for its turn. */
  pipelineAttemptsMax: 6,
} as const;

type Content = Omit<KvRecord, "key">;

/** Writes of which each expects the result of the one before it. */
interface Chain {
  /** The key's content after the last of them. */
  content: Content;
  readonly gapMs: number;
  /** Resolves when the last of them is sent. Each gap begins only then, so a busy process sends no two writes at once. */
  sent: Promise<void>;
  pending: number;
}

export class PipelinedPuts {
  readonly #store: Pick<Store, "txn">;
  readonly #registry: Pick<RegistryReads, "kv" | "index" | "history" | "contact">;
  readonly #clock: Clock;
  readonly #chains = new Map<string, Chain>();

  constructor(store: Pick<Store, "txn">, registry: RegistryReads, clock: Clock) {
    this.#store = store;
    this.#registry = registry;
    this.#clock = clock;
  }

  /** Returns false for a write that depends on the key's revision, or has operations on other keys. */
  takes(key: string, value: Uint8Array, { cas, ttlMs }: KvPutOptions): boolean {
    const isPlain =
      cas === undefined && ttlMs === undefined && value.length <= pipelineLimits.pipelineValueBytesMax;
    return (
      isPlain && this.#registry.contact().roundTripMs !== undefined && !this.#registry.history.ruleOf(key)
    );
  }

  /** @param inTurn makes the write after the earlier ones of the key. A lone write takes that way, and may so join a group. */
  async put(
    key: string,
    value: Uint8Array,
    { flags = 0n, onlyIf = [] }: KvPutOptions,
    inTurn: () => Promise<KvWriteResult>,
  ): Promise<KvWriteResult> {
    const after = (content: Content | undefined): Content => {
      const decision = decideWrite(content && { ...content, modifyIndex: 0 }, { kind: "set", value, flags });
      return decision.kind === "write" ? decision.record : (content as Content);
    };
    let chain = this.#chains.get(key);
    if (!chain)
      return this.#during(
        key,
        this.#begin(key, after(this.#registry.kv(key)), pipelineLimits.pipelineGapMs),
        inTurn,
      );
    for (let attempt = 0; attempt < pipelineLimits.pipelineAttemptsMax; attempt++) {
      if (chain.pending >= pipelineLimits.pipelineWritesMax) break;
      const expected = encodeKv(chain.content);
      chain.content = after(chain.content);
      const stored = encodeKv(chain.content);
      const isSame = Buffer.compare(expected, stored) === 0;
      const txn = transaction(
        [{ key: kvKey(key), value: expected }, ...onlyIf],
        isSame ? [] : [{ op: "put", key: kvKey(key), value: stored }],
        [{ op: "get", key: kvKey(key) }],
      );
      const gapMs: number = chain.gapMs;
      const turn: Promise<void> = chain.sent.then(() => this.#clock.sleep(gapMs));
      chain.sent = turn;
      const send = () => turn.then(() => this.#store.txn(txn));
      const result: TxnResult = await this.#during(key, chain, send);
      const { succeeded, revision } = result;
      if (succeeded) return { revision: isSame ? this.#registry.index : revision, succeeded };
      if (this.#chains.get(key) === chain) this.#chains.delete(key);
      const found: Uint8Array | undefined = bytesIn(result);
      if (onlyIf.length > 0 && found && Buffer.compare(found, expected) === 0)
        return { revision: this.#registry.index, succeeded };
      const content: Content | undefined = found && decodeKv(key, found);
      if (!content || content.value.length > pipelineLimits.pipelineValueBytesMax) break;
      if (attempt + 1 < pipelineLimits.pipelineAttemptsMax)
        chain =
          this.#chains.get(key) ??
          this.#begin(key, content, Math.min(2 * gapMs, pipelineLimits.pipelineGapMaxMs));
    }
    return inTurn();
  }

  #begin(key: string, content: Content, gapMs: number): Chain {
    const chain = { content, gapMs, sent: Promise.resolve(), pending: 0 };
    this.#chains.set(key, chain);
    return chain;
  }

  async #during<T>(key: string, chain: Chain, write: () => Promise<T>): Promise<T> {
    chain.pending += 1;
    try {
      return await write();
    } finally {
      if (--chain.pending === 0 && this.#chains.get(key) === chain) this.#chains.delete(key);
    }
  }
}

/** Returns the key's bytes from a transaction that has failed. */
function bytesIn({ results: [first] }: TxnResult): Uint8Array | undefined {
  return first?.op === "get" ? first.item?.value : undefined;
}
