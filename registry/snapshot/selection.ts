/**
 * Chooses the user data of a backup that a restore into a running fabric takes. Pure.
 *
 * Always holds: the records of ACLs, the certificate authority and the address plan are never chosen. The command sends
 * only chosen records, so the secrets of a complete backup stay on its host.
 */
import { FabricError } from "../../base/errors/index.ts";
import { defaultPolicyNetwork } from "../../policy/index.ts";
import { declaredSetsPrefix, networkPoliciesPrefix, parseKey, parsePolicyKey } from "../keys.ts";
import { isSnapshotRecord, type SnapshotRecord } from "./snapshot-records.ts";

/** The kinds of user data. Nodes, services and checks are those of machines without an agent. */
export const entryKinds = [
  "policy",
  "history rule",
  "key",
  "query",
  "node",
  "service",
  "check",
  "set",
] as const;
export type EntryKind = (typeof entryKinds)[number];

export interface Selection {
  readonly keys: readonly string[];
  readonly prefixes: readonly string[];
  /** `NETWORK/NAME`, `NAME` in the default network, `NETWORK/*` or `*`. */
  readonly policies: readonly string[];
  /** Chooses all user data. */
  readonly all: boolean;
}

interface Named {
  readonly kind: EntryKind;
  readonly name: string;
}

/** Returns the chosen records. @throws REGISTRY_SNAPSHOT_NO_MATCH, REGISTRY_SNAPSHOT_INVALID */
export function selectRecords(
  records: readonly SnapshotRecord[],
  selection: Selection,
): readonly SnapshotRecord[] {
  const entries = records.flatMap((record) => {
    const named = nameIn(record.key);
    return named ? [{ ...named, record }] : [];
  });
  assertMatches(entries, selection);
  const chosen = entries.filter((entry) => isSelected(selection, entry));
  const unreadable = chosen.find(({ record }) => !isSnapshotRecord(record));
  if (!unreadable) return chosen.map(({ record }) => record);
  const { key } = unreadable.record;
  throw new FabricError(
    "REGISTRY_SNAPSHOT_INVALID",
    `restore ${JSON.stringify(key.slice(0, 80))}: this release cannot read the entry; use the release that wrote the backup, or another backup. Nothing was changed`,
    { details: { key: key.slice(0, 200) } },
  );
}

export function isSelected(selection: Selection, entry: Named): boolean {
  const { kind, name } = entry;
  if (selection.all || isNamed(selection, entry)) return true;
  if (kind === "key") return selection.prefixes.some((prefix) => name.startsWith(prefix));
  return kind === "policy" && selection.policies.some((pattern) => matchesPolicy(pattern, name));
}

/** Whether the selection has the entry by its own name, and not only as part of a group. */
export function isNamed({ keys, policies }: Selection, { kind, name }: Named): boolean {
  if (kind === "key") return keys.includes(name);
  return kind === "policy" && policies.some((pattern) => withNetwork(pattern) === name);
}

function matchesPolicy(pattern: string, name: string): boolean {
  if (pattern === "*") return true;
  return pattern.endsWith("/*") ? name.startsWith(pattern.slice(0, -1)) : withNetwork(pattern) === name;
}

function withNetwork(pattern: string): string {
  return pattern.includes("/") ? pattern : `${defaultPolicyNetwork}/${pattern}`;
}

/** Returns undefined for a record that is no user data. Only keys and policies are chosen by name. */
function nameIn(key: string): Named | undefined {
  if (key.startsWith(declaredSetsPrefix)) return { kind: "set", name: "" };
  if (key.startsWith(networkPoliciesPrefix))
    return { kind: "policy", name: parsePolicyKey(key)?.join("/") ?? "" };
  const parts = parseKey(key);
  if (parts?.kind === "kv") return { kind: "key", name: parts.key };
  if (parts?.kind === "historyRule") return { kind: "history rule", name: "" };
  const kind = entryKinds.find((each) => each === parts?.kind);
  return kind && { kind, name: "" };
}

/** Every part of a selection must match, so that a typing error among several names does not pass unnoticed. */
function assertMatches(entries: readonly Named[], { keys, prefixes, policies, all }: Selection): void {
  const hasKey = (matches: (name: string) => boolean) =>
    entries.some(({ kind, name }) => kind === "key" && matches(name));
  const hasPrefix = (prefix: string) => hasKey((name) => name.startsWith(prefix));
  for (const key of keys) {
    if (hasKey((name) => name === key)) continue;
    const fix = hasPrefix(key) ? "to restore the keys that begin with it, use --prefix" : undefined;
    throw noMatch(`key ${JSON.stringify(key)}`, "such key", fix);
  }
  for (const prefix of prefixes)
    if (!hasPrefix(prefix)) throw noMatch(`prefix ${JSON.stringify(prefix)}`, "key that begins with it");
  for (const pattern of policies)
    if (!entries.some(({ kind, name }) => kind === "policy" && matchesPolicy(pattern, name)))
      throw noMatch(`policy ${JSON.stringify(pattern)}`, "such policy");
  if (all && entries.length === 0) throw noMatch("the user data", "user data", "use an earlier backup");
}

function noMatch(
  subject: string,
  missing: string,
  fix = "use an earlier backup, or list this one with `heddle snapshot inspect FILE --list`",
): FabricError {
  return new FabricError(
    "REGISTRY_SNAPSHOT_NO_MATCH",
    `restore ${subject}: the backup has no ${missing}; ${fix}. Nothing was changed`,
  );
}

/** Returns the keys and policies of a backup, by the names that a selection takes. */
export function selectableNames(records: readonly SnapshotRecord[]): readonly Named[] {
  return records.flatMap(({ key }) => {
    const named = nameIn(key);
    return named?.kind === "key" || named?.kind === "policy" ? [named] : [];
  });
}
