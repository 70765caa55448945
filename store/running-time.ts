/**
 * Lasting evidence of a record's age. The elected server counts the time for which
 * it runs on its monotonic clock, and notes which revisions existed at which count. The next one continues the stored count.
 * Whatever is deleted by age needs this evidence in addition to the wall clock, so a wrong clock deletes nothing.
 *
 * Always holds: the age of a revision is never overstated. It lacks the time in which no server ran or saved its count,
 * and a 32nd at most for marks that were merged.
 *
 * Cost: one write per hour, and more in the first two hours of a server. Ten years take fewer than 1,000 marks.
 */
import { type Clock, Runner } from "../base/clock/index.ts";
import { partitionPoint } from "../base/search/index.ts";
import { parseRecord, putRecord } from "./record.ts";
import type { Store, StoreItem } from "./store.ts";
import { readKeys } from "./update.ts";

export const runningTimeKey = "running-time";

export const runningTimeLimits = {
  /** Time after its election at which a server first saves the running time. A server that stops earlier adds nothing to it. */
  runningSaveMinMs: 60_000,
  /** Maximum interval between two such writes. Until then, the interval is half of the time since the election. */
  runningSaveMaxMs: 3600_000,
} as const;

/** Marks are merged when they are closer than this share of their age, or than `mergedWithinMinMs`. */
const precision = 1 / 32;
const mergedWithinMinMs = 1000;

/** The revision, and all earlier ones, existed when the count was `ranMs`. */
type Mark = readonly [revision: number, ranMs: number];

/** Stored at `running-time`, and not in backups: restored records have new revisions, and begin to age again. */
interface RunningTimeRecord {
  readonly storeId: string;
  readonly ranMs: number;
  /** Ascending in both parts. */
  readonly marks: readonly Mark[];
}

export interface Ages {
  /**
   * Returns true if servers have run for at least `ms` since the revision was written. A revision that is newer than all
   * marks begins to age with this call, so a caller with short lifetimes asks before it looks at the wall clock.
   */
  hasLasted(revision: number, ms: number): boolean;
}

export class RunningTime implements Ages {
  readonly #store: Store;
  readonly #clock: Clock;
  #marks: Mark[] = [];
  /** The monotonic time at which the count was 0. */
  #originMs: number;
  /** Revision of the stored record that this count continues; undefined before it was read. */
  #savedRevision: number | undefined;

  constructor(store: Store, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
    this.#originMs = clock.monotonicMs();
  }

  hasLasted(revision: number, ms: number): boolean {
    this.#note(revision);
    const marks = this.#marks;
    const mark = marks[partitionPoint(marks, ([marked]) => marked < revision)];
    return mark !== undefined && this.#ranMs - mark[1] >= ms;
  }

  /** Continues the stored count. Any server may do that to judge an age. @throws STORE_UNAVAILABLE */
  async load(): Promise<this> {
    const [item] = await readKeys(this.#store, [runningTimeKey]);
    const record = item && readRecord(item);
    const isOurs = record?.storeId === this.#store.id;
    this.#marks = isOurs ? [...record.marks] : [];
    this.#originMs = this.#clock.monotonicMs() - (isOurs ? record.ranMs : 0);
    this.#savedRevision = item?.modRevision ?? 0;
    if (item) this.#note(item.modRevision);
    return this;
  }

  /** If the stored record has changed, as by a restore, this count gives way to it. @throws errors of the store */
  async save(): Promise<void> {
    const record: RunningTimeRecord = { storeId: this.#store.id, ranMs: this.#ranMs, marks: this.#marks };
    const { succeeded, revision } = await this.#store.txn({
      compare: [{ key: runningTimeKey, modRevision: this.#savedRevision ?? 0 }],
      success: [putRecord(runningTimeKey, record)],
    });
    if (!succeeded) {
      await this.load();
      return;
    }
    this.#savedRevision = revision;
    this.#note(revision);
  }

  /** Loads the count, and saves it regularly until the runner is closed. One server per store does that at a time. */
  keep(onFailure: (error: unknown) => void): Runner {
    const { runningSaveMinMs, runningSaveMaxMs } = runningTimeLimits;
    const clock = this.#clock;
    const startMs = clock.monotonicMs();
    const pass = async () => {
      await (this.#savedRevision === undefined ? this.load() : this.save());
      const halfMs = (clock.monotonicMs() - startMs) / 2;
      runner.requestIn(Math.min(Math.max(halfMs, runningSaveMinMs), runningSaveMaxMs));
    };
    const action = "save the running time of the servers";
    const runner = new Runner({ action, clock, pass, retryMs: runningSaveMinMs, onFailure });
    runner.request();
    return runner;
  }

  get #ranMs(): number {
    return Math.floor(this.#clock.monotonicMs() - this.#originMs);
  }

  #note(revision: number): void {
    if (revision > (this.#marks.at(-1)?.[0] ?? -1))
      this.#marks = merged([...this.#marks, [revision, this.#ranMs]], this.#ranMs);
  }
}

/** The revisions of a dropped mark fall to the next one, so they only get younger. */
function merged(marks: readonly Mark[], nowMs: number): Mark[] {
  const kept: Mark[] = [];
  for (const [at, mark] of marks.entries()) {
    const before = kept.at(-1);
    const after = marks[at + 1];
    const isNeedless =
      before && after && after[1] - before[1] <= Math.max(mergedWithinMinMs, (nowMs - after[1]) * precision);
    if (!isNeedless) kept.push(mark);
  }
  return kept;
}

/** A damaged record proves nothing, so the count begins again. */
function readRecord(item: StoreItem): RunningTimeRecord | undefined {
  try {
    const record = parseRecord<RunningTimeRecord>(item);
    const numbers = [record.ranMs, ...record.marks.flat()];
    return numbers.every(Number.isSafeInteger) ? record : undefined;
  } catch {
    return undefined;
  }
}
