/**
 * Carries a round of the barrier between servers, through their store. The leading server writes
 * `questions/asked/barrier-<id>`, and the revision of that write is the round's. Every other server reports on its agents
 * in batches, under `questions/answered/barrier-<id>/`. All keys have one lease, which ends with the round.
 *
 * Cost: a few writes per server and round, and one more per `barrierBatchMax` nodes.
 */
import { randomUUID } from "node:crypto";
import * as z from "zod";
import { type Clock, slowPassMs } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import { eachPut, encodeRecord, follow, type Store, type StoreItem } from "../../../store/index.ts";
import { workAfter } from "../../process/barrier.ts";
import type { Log } from "../../process/log.ts";
import { readReport } from "../../process/status/shares.ts";
import { answeredPrefix, askedPrefix } from "../addresses/agent-questions.ts";
import type { OwnAgents, Progress } from "./own-agents.ts";

/** The lease outlives the round by this time, and matters only if the leading server dies. */
const leaseMarginMs = 30_000;
/** Short, because a caller waits for the round. */
const retryMs = 50;

const roundShape = z.object({ by: z.string(), timeoutMs: z.number() });
const progressShape = z.array(
  z.tuple([
    z.string(),
    z.union([
      z.object({ kind: z.literal("applied") }),
      z.object({ kind: z.literal("pending"), reason: z.string() }),
    ]),
  ]),
);

export class OtherServers {
  readonly #store: Store;
  readonly #clock: Clock;
  readonly #log: Pick<Log, "info"> | undefined;
  readonly #id = randomUUID();
  /** The rounds of other servers in which this one takes part, by their key. */
  readonly #rounds = new Map<string, AbortController>();

  constructor(store: Store, clock: Clock, log?: Pick<Log, "info">) {
    this.#store = store;
    this.#clock = clock;
    this.#log = log;
  }

  /** Starts a round that lasts until the signal aborts, and returns its revision. @throws errors of the store */
  async begin(timeoutMs: number, signal: AbortSignal, note: (progress: Progress) => void): Promise<number> {
    const store = this.#store;
    const name = `barrier-${randomUUID()}`;
    const { id: lease } = await store.grantLease(Math.ceil(timeoutMs) + leaseMarginMs);
    const revoke = () =>
      detach(
        "ask the other servers for their progress",
        store.revokeLease(lease).catch(() => undefined),
      );
    if (signal.aborted) revoke();
    else signal.addEventListener("abort", revoke, { once: true });
    const value = encodeRecord({ by: this.#id, timeoutMs });
    const { revision } = await store.txn({ success: [{ op: "put", key: askedPrefix + name, value, lease }] });
    const reports = eachPut(store, `${answeredPrefix}${name}/`, (item) =>
      note(decode(progressShape, item) ?? []),
    );
    detach(
      "ask the other servers for their progress",
      follow(store, { ...reports, clock: this.#clock, signal, retryMs }),
    );
    return revision;
  }

  /** Takes part in the round of another server until its key is deleted. Never rejects. */
  async asked(
    key: string,
    item: StoreItem | undefined,
    agents: OwnAgents,
    ending: AbortSignal,
  ): Promise<void> {
    if (!item) return this.#rounds.get(key)?.abort();
    const { lease, modRevision } = item;
    const round = decode(roundShape, item);
    if (!round || round.by === this.#id || lease === undefined || this.#rounds.has(key)) return;
    const over = new AbortController();
    this.#rounds.set(key, over);
    const timer = this.#clock.setTimer(round.timeoutMs, () => over.abort());
    const signal = AbortSignal.any([over.signal, ending]);
    // The next round covers what the loops write. The wait is bounded, because this server can report only on nodes.
    await workAfter(this.#clock, slowPassMs, signal, this.#log);
    let reports = 0;
    await agents.follow(modRevision, signal, async (progress) => {
      const answer = `${answeredPrefix}${key.slice(askedPrefix.length)}/${this.#id}/${reports}`;
      const value = encodeRecord(progress);
      await this.#store.txn({ success: [{ op: "put", key: answer, value, lease }] });
      reports += 1;
    });
    timer.cancel();
    this.#rounds.delete(key);
  }
}

function decode<T>(shape: z.ZodType<T>, { value }: StoreItem): T | undefined {
  return readReport(shape, Buffer.from(value).toString());
}
