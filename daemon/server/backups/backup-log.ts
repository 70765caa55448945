/**
 * Records the outcome of complete backups, per server, in one key of the store. The command reports an outcome after it
 * has flushed and checked its file, because a server cannot know whether the data that it sent reached a disk.
 *
 * Backups leave the key out, because release 0.10.0 refuses a backup with an unknown record.
 *
 * Always holds: a backup without an interval changes only the last good one, so it neither starts nor satisfies a schedule.
 */
import * as z from "zod";
import type { BackupOutcome } from "../../../api/index.ts";
import { type Clock, Runner } from "../../../base/clock/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { parseJson, someOf } from "../../../base/text/index.ts";
import { putRecord, type Store, type StoreItem, update } from "../../../store/index.ts";
import { backupLimits } from "./limits.ts";

const key = "reports/backups";

const recordShape = z.looseObject({
  server: z.string(),
  good: z.looseObject({ atMs: z.number(), file: z.string() }).optional(),
  schedule: z
    .looseObject({
      everyMs: z.number(),
      /** Time of the last run, whether it succeeded or not. */
      ranAtMs: z.number(),
      /** Present if the last run failed. */
      failure: z
        .looseObject({ sinceMs: z.number(), message: z.string(), isSaved: z.boolean().optional() })
        .optional(),
    })
    .optional(),
});

export type BackupRecord = z.output<typeof recordShape>;
type Records = readonly BackupRecord[];

const contention = {
  attemptsMax: 8,
  error: () =>
    new FabricError("REGISTRY_CONTENDED", "record a backup: other servers kept writing; try again"),
};

export class BackupLog {
  readonly #store: Store;
  readonly #clock: Clock;
  /** An outcome that the store refused. The full disk that fails a backup often holds the store too. */
  #unsaved: ((records: Records) => Records) | undefined;
  readonly #saver: Runner;
  /** For each time in the records, the monotonic time at which this server first saw it. */
  #seenAtMs = new Map<number, number>();

  constructor(store: Store, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
    this.#saver = new Runner({
      action: "record a backup",
      clock,
      pass: () => this.#unsaved && this.#update((records) => records),
      retryMs: backupLimits.backupRecordRetryMs,
      // The row `store` reports a store that refuses writes.
      hasOwnStatus: true,
    });
  }

  /**
   * Returns the records, the latest first. A time in the future comes from a wrong clock, and would keep a backup young for
   * that long. It is replaced by the moment at which this server first saw it.
   * @throws STORE_UNAVAILABLE
   */
  async read(): Promise<Records> {
    const { items } = await this.#store.range(key, { limit: 1 });
    const nowMs = this.#clock.wallMs();
    const dated = (atMs: number) =>
      atMs <= nowMs ? atMs : nowMs - (this.#clock.monotonicMs() - (this.#seenAtMs.get(atMs) ?? 0));
    return this.#seen(this.#recordsIn(items[0])).map(({ good, schedule, ...rest }) => ({
      ...rest,
      ...(good && { good: { ...good, atMs: dated(good.atMs) } }),
      ...(schedule && { schedule: { ...schedule, ranAtMs: dated(schedule.ranAtMs) } }),
    }));
  }

  /** @throws errors of the store; this server then shows the outcome, and keeps trying to store it */
  async record(server: string, outcome: BackupOutcome): Promise<void> {
    const atMs = this.#clock.wallMs();
    const change = (records: Records) => withOutcome(records, server, outcome, atMs);
    try {
      await this.#update(change);
    } catch (error) {
      this.#unsaved = change;
      this.#saver.requestIn(backupLimits.backupRecordRetryMs);
      throw error;
    }
  }

  /** Ends the schedule of one server, or of all. Returns their names. @throws DAEMON_SERVER_NOT_FOUND */
  async unwatch(server: string | undefined): Promise<readonly string[]> {
    let ended: readonly string[] = [];
    await this.#update((records) => {
      const watched = records.filter(({ schedule }) => schedule).map((record) => record.server);
      if (server !== undefined && !records.some((record) => record.server === server))
        throw notFound(server, watched);
      ended = watched.filter((name) => name === (server ?? name));
      return records.map((each) => (ended.includes(each.server) ? { ...each, schedule: undefined } : each));
    });
    return ended;
  }

  close(): Promise<void> {
    return this.#saver.close();
  }

  async #update(change: (records: Records) => Records): Promise<void> {
    const included = this.#unsaved;
    await update(this.#store, key, contention, (item) => ({
      writes: [putRecord(key, this.#seen(change(this.#recordsIn(item))))],
    }));
    if (this.#unsaved === included) this.#unsaved = undefined;
  }

  #seen(records: Records): Records {
    const times = records.flatMap(({ good, schedule }) => [good?.atMs ?? 0, schedule?.ranAtMs ?? 0]);
    const nowMs = this.#clock.monotonicMs();
    this.#seenAtMs = new Map(times.map((atMs) => [atMs, this.#seenAtMs.get(atMs) ?? nowMs]));
    return records;
  }

  #recordsIn(item: StoreItem | undefined): Records {
    const stored = z.array(recordShape).safeParse(item && parseJson(item.value)).data ?? [];
    return this.#unsaved?.(stored) ?? stored;
  }
}

function withOutcome(records: Records, server: string, outcome: BackupOutcome, atMs: number): Records {
  const { file, everyMs, error, isSaved } = outcome;
  const before = records.find((record) => record.server === server);
  const sinceMs = before?.schedule?.failure?.sinceMs ?? atMs;
  const failure = error === undefined ? undefined : { sinceMs, message: error, ...(isSaved && { isSaved }) };
  const record: BackupRecord = {
    ...before,
    server,
    ...((!failure || isSaved) && { good: { atMs, file } }),
    ...(everyMs !== undefined && { schedule: { everyMs, ranAtMs: atMs, failure } }),
  };
  return [record, ...records.filter((other) => other !== before)].slice(0, backupLimits.backupServersMax);
}

function notFound(server: string, watched: readonly string[]): FabricError {
  const fix = watched.length > 0 ? `name one of ${someOf(watched)}` : "no server is expected to make any";
  return new FabricError(
    "DAEMON_SERVER_NOT_FOUND",
    `stop watching the backups of ${JSON.stringify(server)}: no server of this name has made one; ${fix}`,
  );
}
