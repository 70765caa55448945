/**
 * This process's copy of the store: the state after the log up to `seq`, and how it reaches the end of the log.
 *
 * Always holds: entries are applied in order and once each; after `catchUp` the state contains everything that was in
 * the log when it was called. Trimmed entries are part of a snapshot. A replica that was disconnected for longer loads
 * that snapshot, and its watches end with STORE_COMPACTED.
 *
 * The store's record changes only by a seal. The last applied entry never changes, although it may be trimmed behind a later
 * snapshot. Otherwise Consul was restored from a backup: `catchUp` compares both each time.
 */

import { rolledBack } from "../core/rollback.ts";
import { SharedRound } from "../core/shared-round.ts";
import { restoreState } from "../core/state.ts";
import { storeRecordOf } from "../core/store-record.ts";
import type { WatchHub } from "../core/watch-hub.ts";
import type { ConsulApi, Found, Guard } from "./consul-api.ts";
import { applyCommand, decodeEntry, decodeSnapshot, type LogState, type Outcome } from "./log-entry.ts";
import type { LogKeys } from "./log-keys.ts";

const loadAttemptsMax = 10;

export type OnEntry = (writer: string, outcomes: readonly Outcome[]) => void;

export interface ReplicaState extends LogState {
  readonly seq: number;
  /** Consul's index of the entry `seq`; undefined until it was read. */
  readonly index?: number;
}

export interface Identity {
  readonly id: string;
  /** Consul's index of the store's record, which is rewritten when the store gets a new id or a seal. */
  readonly recordIndex: number | undefined;
}

export interface ReplicaOptions {
  readonly api: ConsulApi;
  readonly identity: Identity;
  readonly keys: LogKeys;
  readonly hub: WatchHub;
  readonly onEntry: OnEntry;
  /** Called after loading a snapshot: the changes in between were not seen. */
  readonly onJump: () => void;
  /** Called when the log belongs to another store. */
  readonly onRolledBack: () => void;
}

export class Replica {
  readonly #options: ReplicaOptions;
  #current: ReplicaState;
  #recordIndex: number | undefined;
  /** Index of the snapshots' head, as of the last `catchUp`. */
  #headIndex: number | undefined;
  readonly #rounds = new SharedRound(() => this.#catchUp());

  constructor(options: ReplicaOptions, initial: ReplicaState) {
    this.#options = options;
    this.#current = initial;
    this.#recordIndex = options.identity.recordIndex;
  }

  get current(): ReplicaState {
    return this.#current;
  }

  /**
   * Keys that must be unchanged when the next entry is created: the record, the end of the log and the head of the
   * snapshots.
   */
  get guards(): readonly Guard[] {
    return [...this.history, { key: this.#options.keys.snapshotHead, index: this.#headIndex }];
  }

  /** Keys that stay unchanged as long as Consul holds the same store. */
  get history(): readonly Guard[] {
    const { keys } = this.#options;
    const { seq, index } = this.#current;
    const record = { key: keys.store, index: this.#recordIndex };
    return seq === 0 ? [record] : [record, { key: keys.entry(seq), index }];
  }

  /** Callers share a round that starts after their call. */
  catchUp(): Promise<void> {
    return this.#rounds.join();
  }

  /** Ignores an entry that does not follow: it is already applied, or `catchUp` loads the missing ones. */
  apply(seq: number, { value, index }: Found): void {
    if (seq !== this.#current.seq + 1) return;
    const { writer, commands } = decodeEntry(value, this.#options.keys.entry(seq));
    let log: LogState = this.#current;
    const batches = [];
    const outcomes: Outcome[] = [];
    for (const command of commands) {
      const { events, outcome, ...next } = applyCommand(log, command);
      log = next;
      outcomes.push(outcome);
      if (events.length > 0) batches.push({ revision: log.state.revision, events });
    }
    this.#current = { seq, index, state: log.state, hold: log.hold };
    for (const batch of batches) this.#options.hub.publish(batch);
    this.#options.onEntry(writer, outcomes);
  }

  async #catchUp(): Promise<void> {
    const { api, keys } = this.#options;
    for (;;) {
      const { seq, index } = this.#current;
      const next = keys.entry(seq + 1);
      const isKnown = seq === 0 || index !== undefined;
      const found = isKnown && (await api.togetherIf(this.history, [next, keys.snapshotHead]));
      if (!found) {
        await this.#findLast();
        continue;
      }
      const head = found.get(keys.snapshotHead);
      this.#headIndex = head?.index;
      const entry = found.get(next);
      if (entry) this.apply(seq + 1, entry);
      else if (snapshotSeq(head?.value) > this.#current.seq) await this.#reload();
      else return;
    }
  }

  /** The last entry is unknown or something has changed: the entry was trimmed, or the log belongs to another store. */
  async #findLast(): Promise<void> {
    const { api, keys, identity, onRolledBack } = this.#options;
    const { seq, index } = this.#current;
    const found = await api.together([keys.store, keys.entry(seq), keys.snapshotHead]);
    // An entry may have been applied in the meantime.
    if (this.#current.seq !== seq) return;
    const last = found.get(keys.entry(seq));
    const record = found.get(keys.store);
    const isLater = record !== undefined && record.index > (this.#recordIndex ?? 0);
    if (isLater && storeRecordOf(Buffer.from(record.value))?.id === identity.id)
      this.#recordIndex = record.index;
    const isOurs = record?.index === this.#recordIndex;
    const isTrimmed = !last && snapshotSeq(found.get(keys.snapshotHead)?.value) > seq;
    if (isOurs && isTrimmed) {
      await this.#reload();
    } else if (isOurs && (seq === 0 || (last && (index === undefined || last.index === index)))) {
      this.#current = { ...this.#current, ...(last && { index: last.index }) };
    } else {
      onRolledBack();
      throw rolledBack("read the log of Consul", false);
    }
  }

  async #reload(): Promise<void> {
    const { api, keys, hub, onJump } = this.#options;
    const snapshot = await loadSnapshot(api, keys);
    if (snapshot.seq <= this.#current.seq) return;
    this.#current = snapshot;
    hub.reset(snapshot.state.revision);
    onJump();
  }
}

/** Loads the latest snapshot, or the empty store. */
export async function loadSnapshot(api: ConsulApi, keys: LogKeys): Promise<ReplicaState> {
  for (let attempt = 0; ; attempt++) {
    const seq = snapshotSeq(await api.get(keys.snapshotHead));
    if (seq === 0) return { seq, state: restoreState(1, [], []) };
    const parts: string[] = [];
    for (;;) {
      const part = await api.get(keys.chunk(seq, parts.length));
      if (part === undefined || part === "") break;
      parts.push(part);
    }
    try {
      const { revision, leases, items, hold } = decodeSnapshot(parts.join(""), keys.snapshotHead);
      return { seq, state: restoreState(revision, leases, items), hold };
    } catch (error) {
      // A newer snapshot replaced this one while it was read.
      if (attempt >= loadAttemptsMax) throw error;
    }
  }
}

export function snapshotSeq(head: string | undefined): number {
  const seq = Number(head ?? 0);
  return Number.isSafeInteger(seq) ? seq : 0;
}
