/**
 * Finds the entries that another program removed or replaced, from the kernel's notifications alone. With 10,000
 * remote nodes a pass takes 0.3 s, because it dumps and compares 30,000 entries; restoring the one that changed
 * takes milliseconds. A pass still follows, but needs no dump if the repair has undone every change.
 */
import type { EntryChange, Link } from "../../kernel/index.ts";
import { isHostEnd } from "../entry/ownership.ts";
import { type EntryTable, entryKey, entryLink, isSameEntry, type TableEntry } from "../entry/table-entry.ts";
import { kernelEntries, linkIndexOf, linksByIndex } from "../observed/kernel-entries.ts";

/** The result of the last pass. */
export interface LastPass {
  readonly desired: EntryTable;
  readonly links: readonly Link[];
}

/**
 * Returns the desired entries that are missing or different after these changes, in order. Entries of containers are
 * left to the next pass unless `hasSameEndpoints`, because one of them may have been detached. So are routes through a
 * device that is newer than the last pass: the pass itself may have created it.
 */
export function brokenEntries(
  { desired, links }: LastPass,
  changes: readonly EntryChange[],
  hasSameEndpoints = false,
): TableEntry[] {
  const hostEnds = new Set(hasSameEndpoints ? [] : links.filter(isHostEnd).map(({ name }) => name));
  const known = linksByIndex(links);
  const broken = new Map<string, TableEntry>();
  for (const change of changes) {
    const through = change.kind === "route" ? change.route.linkIndex : undefined;
    const isThroughNew = through !== undefined && !known.has(through);
    for (const entry of entriesOf(change, links)) {
      const key = entryKey(entry);
      const desiredEntry = desired.get(key);
      if (!desiredEntry || hostEnds.has(entryLink(desiredEntry) ?? "")) continue;
      if (change.gone || !(isThroughNew || isSameEntry(entry, desiredEntry))) broken.set(key, desiredEntry);
      else broken.delete(key);
    }
  }
  return [...broken.values()];
}

/**
 * True if the tables are as in the last pass once the broken entries are back. Neighbours and MACs that Linux learns by
 * itself make no difference. An address always does: Linux removes the routes that need it without a notification.
 */
export function isUndoneByRepair({ desired, links }: LastPass, change: EntryChange): boolean {
  const [entry] = entriesOf(change, links);
  if (!entry || entry.kind === "address") return false;
  const desiredEntry = desired.get(entryKey(entry));
  if (entry.kind === "neighbour") return desiredEntry !== undefined || !entry.neighbour.permanent;
  if (entry.kind === "fdb") return desiredEntry !== undefined || !entry.entry.permanent;
  return desiredEntry !== undefined && isSameEntry(entry, desiredEntry);
}

/**
 * True for a neighbour or MAC that Linux has learned, confirmed or forgotten by itself, and that replaces no desired entry.
 * Linux reports that about twice per minute for each host or container that this node talks to.
 */
export function isLearned({ desired, links }: LastPass, change: EntryChange): boolean {
  const [entry] = entriesOf(change, links);
  if (!entry || desired.get(entryKey(entry))) return false;
  if (entry.kind === "neighbour") return !entry.neighbour.permanent;
  return entry.kind === "fdb" && !entry.entry.permanent;
}

function entriesOf(change: EntryChange, links: readonly Link[]): Iterable<TableEntry> {
  const link = linksByIndex(links).get(linkIndexOf(change) ?? 0);
  return kernelEntries({
    links: link ? [link] : [],
    addresses: change.kind === "address" ? [change.address] : [],
    neighbours: change.kind === "neighbour" ? [change.neighbour] : [],
    fdb: change.kind === "fdb" ? [change.entry] : [],
    routes: change.kind === "route" ? [change.route] : [],
    rules: change.kind === "rule" ? [change.rule] : [],
  });
}
