/**
 * Snapshots keep the log short: after enough entries, one of the servers writes the state and trims the entries that an
 * older snapshot contains.
 *
 * Always holds: all parts are complete before the head names them, and the head is only written to the log that they
 * belong to, not to a Consul that was restored in the meantime. Entries are trimmed only behind the second-last
 * snapshot, so the end of the log always exists. A replica that is further behind loads the snapshot.
 */
import type { Clock } from "../../base/clock/index.ts";
import type { ConsulApi } from "./consul-api.ts";
import type { ConsulLimits } from "./limits.ts";
import { encodeSnapshot } from "./log-entry.ts";
import type { LogKeys } from "./log-keys.ts";
import { type Replica, snapshotSeq } from "./replica.ts";

/** Random delay, so that servers do not write the same snapshot at the same time. */
const spreadMs = 1000;

type Copy = Pick<Replica, "current" | "history">;

export interface SnapshotsOptions {
  readonly api: ConsulApi;
  readonly keys: LogKeys;
  readonly clock: Clock;
  readonly limits: ConsulLimits;
  readonly random: () => number;
}

export class Snapshots {
  readonly #options: SnapshotsOptions;
  #running: Promise<void> | undefined;
  #known = 0;

  constructor(options: SnapshotsOptions) {
    this.#options = options;
  }

  /** Called with each entry. */
  consider(replica: Copy): void {
    const { limits } = this.#options;
    if (replica.current.seq - this.#known < limits.snapshotEntries || this.#running) return;
    this.#running = this.#write(replica)
      // The next entry triggers another attempt.
      .catch(() => undefined)
      .finally(() => {
        this.#running = undefined;
      });
  }

  async settled(): Promise<void> {
    await this.#running;
  }

  async #write(replica: Copy): Promise<void> {
    const { api, keys, clock, limits, random } = this.#options;
    await clock.sleep(spreadMs * random());
    const head = (await api.together([keys.snapshotHead])).get(keys.snapshotHead);
    const before = snapshotSeq(head?.value);
    const {
      current: { seq, state, hold },
      history,
    } = replica;
    this.#known = before;
    if (seq - before < limits.snapshotEntries) return;
    const text = encodeSnapshot({
      revision: state.revision,
      leases: state.leases.prefix(""),
      items: state.items.prefix(""),
      hold,
    });
    const parts = chunks(text, limits.chunkBytesMax);
    for (const [index, part] of parts.entries()) await api.set(keys.chunk(seq, index), part);
    // Marks the end of the list, also where a longer snapshot was left incomplete.
    await api.set(keys.chunk(seq, parts.length), "");
    if (!(await api.replace({ key: keys.snapshotHead, index: head?.index }, `${seq}`, history))) return;
    this.#known = seq;
    const old = [...(await api.keys(keys.log)), ...(await api.keys(keys.snapshots))];
    const isEntry = (key: string) => key.startsWith(keys.log);
    await api.delete(
      old.filter((key) => (isEntry(key) ? keys.seqOf(key) <= before : keys.seqOf(key) < before)),
    );
  }
}

/** Splits by characters of at most 3 bytes each. */
function chunks(text: string, bytesMax: number): string[] {
  const size = Math.floor(bytesMax / 3);
  const parts: string[] = [];
  for (let start = 0; start < text.length;) {
    let end = Math.min(text.length, start + size);
    // Never splits a surrogate pair.
    if (end < text.length && /[\ud800-\udbff]/.test(text.charAt(end - 1))) end--;
    parts.push(text.slice(start, end));
    start = end;
  }
  return parts;
}
