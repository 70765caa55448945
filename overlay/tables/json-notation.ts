/**
 * Tables in the JSON of libnftables-json(5), written in the form in which nft lists them. A listing then yields the whole
 * table, so an intact one needs no change, and a damaged one only that of its damaged parts.
 *
 * Definitions, rules and elements are canonical JSON text, without handles, counts and the order of keys. Versions of nft list
 * a single flag differently: as text, or as an array with one item. Only some list `dynamic`, which nft sets by itself.
 */
import { recordChain, refusalRecording } from "../nft/refusals.ts";
import type { TableName } from "./names.ts";
import { type Command, type FoundTable, isVolatile } from "./plan.ts";
import { oneGroup, type Part } from "./table.ts";
import { entryOf, type Fields, type Notation } from "./text-notation.ts";

export const jsonNotation = {
  read: (table, listing) => readObjects(table, listing, true),
  write: (transaction) => transaction.map(commandOf),
} satisfies Notation;

/** Returns the table that has these objects; no table without objects. A chain must precede its rules. */
export function tablesOf(table: TableName, objects: readonly unknown[]): FoundTable[] {
  return objects.length === 0 ? [] : [readObjects(table, objects, false)];
}

const verdicts = ["accept", "drop", "return", "jump", "goto", "vmap", "queue", "reject"];
const recordingRules = refusalRecording.find((part) => part.kind === "chain")?.rules.length;

function readObjects(
  { family, name }: TableName,
  objects: readonly unknown[],
  isListed: boolean,
): FoundTable {
  const parts: Part[] = [];
  const rules = new Map<unknown, string[]>();
  let recorded = 0;
  for (const object of objects) {
    const [kind, { family: _family, table: _table, handle: _handle, name: own, chain, elem, ...rest }] =
      entryOf(object);
    const part = { name: `${own}`, definition: Object.keys(rest).length > 0 ? canonical(rest) : "" };
    if (kind === "rule") {
      if (chain === recordChain && !hasVerdict(rest)) recorded++;
      else rules.get(chain)?.push(part.definition);
    } else if (kind === "chain") {
      const ofChain: string[] = [];
      rules.set(own, ofChain);
      parts.push({ kind, ...part, rules: ofChain });
    } else if (kind === "set" || kind === "map") {
      if (part.name.startsWith("record_")) continue;
      const elements = isListed && isVolatile(part) ? [] : ((elem ?? []) as readonly unknown[]);
      const textOf = kind === "set" ? keyOf : pairOf;
      const texts = elements.map((each) =>
        isListed || !isConcatenated(each) ? textOf(each) : knownTexts.getOrInsertComputed(each, textOf),
      );
      parts.push({ kind, ...part, groups: oneGroup(texts) });
    } else if (kind !== "metainfo" && (kind !== "table" || part.definition !== ""))
      return { family, name, parts: [], known: "nothing" };
  }
  // A rule with a verdict in the chain `record` is damage, and the repair empties that chain.
  const records = rules.get(recordChain)?.length === 0 && (!isListed || recorded === recordingRules);
  return { family, name, parts, recording: records ? refusalRecording : undefined };
}

/** The texts of the elements that take long to write. A design never changes an element in place. */
const knownTexts = new WeakMap<object, readonly [string, string]>();

function isConcatenated(element: unknown): element is object {
  const key: unknown = Array.isArray(element) ? element[0] : element;
  return typeof key === "object" && key !== null && "concat" in key;
}

function hasVerdict({ expr = [] }: Fields): boolean {
  return (expr as readonly unknown[]).some((statement) => verdicts.includes(entryOf(statement)[0]));
}

function keyOf(element: unknown): readonly [string, string] {
  return [canonical(element), ""];
}

function pairOf(element: unknown): readonly [string, string] {
  const [key, value] = element as readonly unknown[];
  return [canonical(key), canonical(value)];
}

function canonical(value: unknown, key = ""): string {
  if (key === "packets" || key === "bytes") return "0";
  if (key === "flags")
    return JSON.stringify(
      [value]
        .flat()
        .filter((flag) => flag !== "dynamic")
        .sort(),
    );
  if (Array.isArray(value)) return `[${value.map((item) => canonical(item)).join()}]`;
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  const fields = value as Fields;
  // Most of a large table are these elements, and an idle agent may read them all every minute.
  const prefix = fields["prefix"] as Fields | string | undefined;
  if (typeof prefix === "object") return `{"prefix":{"addr":"${prefix["addr"]}","len":${prefix["len"]}}}`;
  const members = Object.keys(fields)
    .sort()
    .map((name) => `${JSON.stringify(name)}:${canonical(fields[name], name)}`);
  return `{${members.join()}}`;
}

function commandOf({
  verb,
  kind,
  table: { family, name: table },
  name,
  body,
  elements = [],
}: Command): unknown {
  if (kind === "table") return { [verb]: { table: { family, name: table } } };
  const items = elements.map(([key, value]) => (verb === "add" && value !== "" ? `[${key},${value}]` : key));
  const fields = {
    family,
    table,
    [kind === "rule" ? "chain" : "name"]: name,
    ...(body && JSON.parse(body)),
    ...(items.length > 0 && { elem: JSON.parse(`[${items.join()}]`) }),
  };
  return { [verb]: { [kind]: fields } };
}
