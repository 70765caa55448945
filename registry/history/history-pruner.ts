/**
 * Background worker that keeps the key history within its limits. It deletes versions that are too old, too many or
 * without a rule. Runs on one server per store at a time (daemon/server/singletons.ts); deleting twice is harmless.
 * A version is deleted when its successor is older than the rule's age, so that every revision within that age can be
 * answered. Both the wall clock and the servers' running time must show that age.
 */
import { type Clock, Runner } from "../../base/clock/index.ts";
import type { Ages, Store, Write } from "../../store/index.ts";
import { writesPerTxnMax } from "../catalog/catalog-writer.ts";
import { historyCutKey, historyKey } from "../keys.ts";
import { transaction } from "../transaction.ts";
import { PrefixTable } from "../wait/prefix-table.ts";
import type { HistoryReads } from "./history-index.ts";
import { historyAgeMaxMs, historyBytesMax, historyCutsMax, type KvVersion } from "./history-model.ts";

/** Interval at which the history is trimmed. */
export const historyTickMs = 60_000;

export interface HistoryPrunerOptions {
  readonly store: Store;
  readonly history: HistoryReads;
  readonly clock: Clock;
  readonly ages: Ages;
  readonly onFailure: (error: unknown) => void;
  readonly bytesMax?: number;
}

export class HistoryPruner extends Runner {
  constructor(options: HistoryPrunerOptions) {
    const { clock, onFailure } = options;
    super({
      action: "trim the key history",
      clock,
      pass: () => trim(options),
      intervalMs: historyTickMs,
      onFailure,
    });
    this.start();
  }
}

async function trim(options: HistoryPrunerOptions): Promise<void> {
  const { store, history, clock, ages, bytesMax = historyBytesMax } = options;
  const nowMs = clock.wallMs();
  const isOlder: IsOlder = ({ revision, atMs }, ms) => ages.hasLasted(revision, ms) && atMs < nowMs - ms;
  const gone = surplus(history, isOlder, bytesMax);
  for (let at = 0; at < gone.length; at += writesPerTxnMax) {
    const writes = gone.slice(at, at + writesPerTxnMax).map((key): Write => ({ op: "delete", key }));
    await store.txn(transaction([], writes));
  }
}

type IsOlder = (change: Pick<KvVersion, "revision" | "atMs">, ms: number) => boolean;

/** Returns the store keys of the versions to delete. */
function surplus(history: HistoryReads, isOlder: IsOlder, bytesMax: number): readonly string[] {
  const gone: string[] = [];
  const kept: { readonly key: string; readonly name: string; readonly revision: number }[] = [];
  let bytes = history.bytes;
  const drop = (key: string, name: string) => {
    bytes -= history.bytesOf(key, name);
    gone.push(historyKey(key, name));
  };
  for (const key of history.keys()) {
    const rule = history.ruleOf(key);
    const names = history.names(key);
    const known = history.versions(key);
    for (const [at, name] of names.entries()) {
      const version = history.stored(key, name);
      const place = version ? known.indexOf(version) : -1;
      const end = place < 0 ? undefined : endOf(known, place);
      const isKept =
        rule && place >= 0 && names.length - at <= rule.versions && !(end && isOlder(end, rule.ageMs));
      if (isKept) kept.push({ key, name, revision: version?.revision ?? 0 });
      else drop(key, name);
    }
  }
  if (bytes > bytesMax) {
    kept.sort((a, b) => a.revision - b.revision);
    for (const { key, name } of kept) {
      if (bytes <= bytesMax) break;
      drop(key, name);
    }
  }
  const cuts = history.cuts();
  const goneCuts: string[] = [];
  /** Prefix → revision of its latest deletion that is dropped. */
  const droppedCuts = new PrefixTable<number>();
  for (const [at, { name, prefix, revision, atMs }] of cuts.entries()) {
    if (cuts.length - at <= historyCutsMax && !isOlder({ revision, atMs }, historyAgeMaxMs)) continue;
    droppedCuts.set(prefix, revision);
    goneCuts.push(name);
  }
  // Without the deletion, the version that it ended would still appear to be current.
  for (const { key, name, revision } of kept) {
    if (droppedCuts.prefixesOf(key).some((prefix) => revision < (droppedCuts.get(prefix) ?? 0)))
      drop(key, name);
  }
  for (const name of goneCuts) gone.push(historyCutKey(name));
  return [...new Set(gone)];
}

/** Returns the change that ended a version: its successor, or itself for a deletion. The current value has none. */
function endOf(known: readonly KvVersion[], at: number): KvVersion | undefined {
  const version = known[at];
  return known[at + 1] ?? (version?.action === "put" ? undefined : version);
}
