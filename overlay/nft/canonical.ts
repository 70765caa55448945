/**
 * Canonical text of an nftables table. Ignores handles, counters and the order of keys, sets, elements and
 * chains; keeps the order of rules within a chain. Versions of nft list a single flag differently: as text, or
 * as an array with one item. Also ignores the record of refused packets, which the kernel fills, and the rest of the node lease.
 */
import { withoutLease } from "./fence.ts";
import { isRecording } from "./refusals.ts";
import type { NftObject } from "./syntax.ts";

/** Members that the kernel adds or changes by itself. */
const volatileKeys: ReadonlySet<string> = new Set(["handle", "packets", "bytes", "metainfo"]);

export function canonicalTable(objects: readonly unknown[]): string {
  const lines = objects
    .filter(isObject)
    .filter((object) => !isRecording(object))
    .map((object) => [sectionOf(object), stable(withoutLease(object))] as const);
  const unordered = lines.filter(([section]) => section === "").map(([, text]) => text);
  const chains = Map.groupBy(
    lines.filter(([section]) => section !== ""),
    ([section]) => section,
  );
  const ordered = [...chains].sort(([a], [b]) => (a < b ? -1 : 1)).flatMap(([, rules]) => rules);
  return [...unordered.sort(), ...ordered.map(([, text]) => text)].filter((text) => text !== "{}").join("\n");
}

/** The chain of a rule; empty for everything else. */
function sectionOf(object: NftObject): string {
  const rule = object["rule"];
  return isObject(rule) ? String(rule["chain"]) : "";
}

function stable(value: unknown, key = ""): string {
  if (key === "flags" && !Array.isArray(value)) return stable([value], key);
  if (Array.isArray(value)) {
    const items = value.map((item) => stable(item));
    return `[${(key === "elem" || key === "flags" ? items.sort() : items).join(",")}]`;
  }
  if (!isObject(value)) return JSON.stringify(value);
  // Most of a large table are these elements, and an idle agent reads them all every minute.
  const { prefix } = value;
  if (isObject(prefix)) return `{"prefix":{"addr":"${prefix["addr"]}","len":${prefix["len"]}}}`;
  const members = Object.keys(value)
    .filter((name) => !volatileKeys.has(name))
    .sort()
    .map((name) => `${JSON.stringify(name)}:${stable(value[name], name)}`);
  return `{${members.join(",")}}`;
}

function isObject(value: unknown): value is NftObject {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
