/**
 * The records of sets in the store, as JSON:
 *
 *   sets/declared/…         the members (registry/declared-sets.ts); part of snapshots
 *   sets/reports/<name>     what the servers restored or could not; apart, so that a report does not rewrite the members
 */

import { type DeclaredSet, declaredSetsIn, declaredSetsPrefix, setsPrefix } from "../../registry/index.ts";
import { putRecord, type Store, type StoreItem, type Write } from "../../store/index.ts";
import type { SetMember } from "./declaration/member.ts";
import type { SetSummary } from "./shapes.ts";

export const reportsPrefix = `${setsPrefix}reports/`;

/** Stands for the owner of a server's socket, who has all rights without a token. No token has this ID. */
export const ownerAccessor = "owner";

export type SetRecord = DeclaredSet<SetMember>;

export type SetReport = Pick<SetSummary, "restored" | "problem">;

/** An apply runs, or has died and no server has reported that yet. */
const pending: SetReport = { problem: "its apply is in progress or was interrupted" };

/** Returns the report of a set, from the texts of its two records. It does not parse the members, which may be large. */
export function currentReport(declared: string, report = "{}"): SetReport {
  // Quotes in a value are escaped, and no member has a list of this name.
  return { ...(declared.includes('"leaving":[') && pending), ...JSON.parse(report) };
}

/** Returns `accessor` from the text of a set's record, at whose end it stands. */
export function accessorOf(declared: string): string {
  return /"accessor":"([^"]*)"/.exec(declared.slice(declared.lastIndexOf('"accessor":')))?.[1] ?? "";
}

export interface StoredSet extends SetRecord {
  /** As stored. */
  readonly report: SetReport;
  readonly currentReport: SetReport;
}

export function setsIn(items: readonly StoreItem[]): ReadonlyMap<string, SetRecord> {
  return declaredSetsIn<SetMember>(items);
}

/** For a rare reader; set-records.ts keeps what it has parsed. @throws STORE_UNAVAILABLE */
export async function readSets(store: Store): Promise<ReadonlyMap<string, SetRecord>> {
  return setsIn((await store.range(declaredSetsPrefix)).items);
}

export function withReport(set: SetRecord, stored: Uint8Array | undefined): StoredSet {
  const report: SetReport = stored ? JSON.parse(Buffer.from(stored).toString()) : {};
  return { ...set, report, currentReport: { ...(set.leaving && pending), ...report } };
}

export function reportWrite(name: string, report: SetReport): Write {
  return putRecord(reportsPrefix + name, report);
}
