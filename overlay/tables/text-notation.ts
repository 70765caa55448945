/** Tables in the language of nft(8). nft lists a rule in other words than it was given, so a listing yields only names. */
import { type TableName, tablePath } from "./names.ts";
import { type Command, type FoundTable, planChange, type Transaction } from "./plan.ts";
import type { Part, Table } from "./table.ts";

/** The form in which the parts of a table are written. */
export interface Notation {
  /** @param listing the table's objects, as libnftables-json(5) lists them */
  read(table: TableName, listing: readonly unknown[]): FoundTable;
  write(transaction: Transaction): string | readonly unknown[];
}

export const textNotation = { read: readNames, write: scriptOf } satisfies Notation;

/** Returns a script for `nft -f` that loads the table, whether or not it exists with the same parts. */
export function tableScript(table: Table): string {
  return scriptOf(planChange([{ ...table, known: "names" }], [table])?.flat() ?? []);
}

export type Fields = Readonly<Record<string, unknown>>;

/** An object of a listing is `{ kind: fields }`. */
export function entryOf(object: unknown): readonly [kind: string, fields: Fields] {
  const [kind = "", fields] = Object.entries(Object(object))[0] ?? [];
  return [kind, Object(fields)];
}

/** Leaves out the sets of `Table.recording`, whose counts stay. */
function readNames({ family, name: table }: TableName, listing: readonly unknown[]): FoundTable {
  const parts: Part[] = [];
  for (const [kind, fields] of listing.map(entryOf)) {
    const name = `${fields["name"]}`;
    if (kind === "table" || kind === "rule" || (kind === "set" && name.startsWith("record_"))) continue;
    // Another program has added an object that no table has, or whose name a command cannot quote.
    if ((kind !== "chain" && kind !== "set" && kind !== "map") || !/^\w+$/.test(name))
      return { family, name: table, parts: [], known: "nothing" };
    parts.push({ kind, name, definition: `${fields["hook"] ?? ""}`, rules: [] });
  }
  return { family, name: table, parts, known: "names" };
}

/** Has one whole command per line. */
function scriptOf(transaction: Transaction): string {
  return transaction.map(linesOf).join("");
}

function linesOf({ verb, kind, table, name, body, elements = [] }: Command): string {
  const path = name === undefined ? tablePath(table) : `${tablePath(table)} ${name}`;
  const items = elements.map(([key, value]) => (verb === "add" && value !== "" ? `${key} : ${value}` : key));
  const ofElements = items.length > 0 ? `${verb} element ${path} { ${items.join()} }\n` : "";
  if (kind === "element") return ofElements;
  return `${verb} ${kind} ${path}${!body ? "" : kind === "rule" ? ` ${body}` : ` { ${body} }`}\n${ofElements}`;
}
