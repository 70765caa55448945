/**
 * The records of sets in the store, as JSON:
 *
 *   sets/declared/<name>    the members; part of snapshots
 *   sets/reports/<name>     what the servers restored or could not; apart, so that a report does not rewrite the members
 */

import { declaredSetsPrefix, setsPrefix } from "../../registry/index.ts";
import { putRecord, type Store, type Write } from "../../store/index.ts";
import type { SetMember } from "./declaration/member.ts";
import type { SetSummary } from "./shapes.ts";

export const reportsPrefix = `${setsPrefix}reports/`;

/** Stands for the owner of a server's socket, who has all rights without a token. No token has this ID. */
export const ownerAccessor = "owner";

export interface SetRecord {
  readonly members: readonly SetMember[];
  /** Present until the apply has finished: former members, which the set owns until they are removed. */
  readonly leaving?: readonly SetMember[];
  /** Accessor ID of the token that applied the set, or `ownerAccessor`; "" for the anonymous token, and without ACLs. */
  readonly accessor: string;
  readonly appliedAtMs: number;
}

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

/** Returns all sets by name, in order. @throws STORE_UNAVAILABLE */
export async function readSets(store: Store): Promise<ReadonlyMap<string, StoredSet>> {
  const { items } = await store.range(setsPrefix);
  const texts = new Map(items.map(({ key, value }) => [key, Buffer.from(value).toString()]));
  const sets = new Map<string, StoredSet>();
  for (const [key, text] of texts) {
    if (!key.startsWith(declaredSetsPrefix)) continue;
    const name = key.slice(declaredSetsPrefix.length);
    const report = texts.get(reportsPrefix + name) ?? "{}";
    sets.set(name, {
      ...JSON.parse(text),
      report: JSON.parse(report),
      currentReport: currentReport(text, report),
    });
  }
  return sets;
}

/** Also deletes the report, which was about the previous members. A set without members is deleted. */
export function setWrites(name: string, record?: SetRecord): readonly Write[] {
  const key = declaredSetsPrefix + name;
  const forget: Write = { op: "delete", key: reportsPrefix + name };
  if (!record || record.members.length + (record.leaving?.length ?? 0) === 0)
    return [{ op: "delete", key }, forget];
  const { members, leaving, accessor, appliedAtMs } = record;
  return [putRecord(key, { members, leaving, accessor, appliedAtMs }), forget];
}

export function reportWrite(name: string, report: SetReport): Write {
  return putRecord(reportsPrefix + name, report);
}
