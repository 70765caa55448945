/**
 * The transactions that turn the kernel's tables into the desired ones without losing or leaking a packet. Pure.
 *
 * A transaction is not atomic for a packet that is inside a base chain during the commit. That packet continues with the
 * previous rules, but finds the new elements. A chain of the same transaction is empty for it, and a deleted map has no
 * elements. Linux also runs the base chains of a deleted table until it has removed their hooks. So a change has up to
 * three steps, and never deletes a table in order to create it again:
 *
 * 1. Add the chains, sets and groups that nothing uses yet.
 * 2. Switch to them: change rules and elements.
 * 3. Remove the sets, groups and tables that nothing uses any more.
 *
 * Each transaction costs milliseconds, so the first step joins the second if no packet could tell.
 */
import { type TableName, tablePath } from "./names.ts";
import type { Chain, NamedSet, Part, Table } from "./table.ts";

/** A table of the kernel. */
export interface FoundTable extends Table {
  /** `names`: only the kinds and names of its parts are known. `nothing`: it cannot be changed in place. */
  readonly known?: "names" | "nothing";
}

type Element = readonly [key: string, value: string];

export interface Command {
  readonly verb: "add" | "flush" | "delete";
  readonly kind: Part["kind"] | "table" | "rule" | "element";
  readonly table: TableName;
  /** The part; for a rule or an element, that which has it. */
  readonly name?: string;
  /** The definition of a part, or the text of a rule. */
  readonly body?: string;
  readonly elements?: readonly Element[];
}

export type Transaction = readonly Command[];

interface Steps {
  readonly early: Transaction;
  readonly main: Transaction;
  readonly late: Transaction;
  /** A packet could tell if `early` and `main` were one transaction. */
  readonly isApart?: boolean;
}

/** Returns three transactions, of which any may be empty; undefined if a table cannot be changed in place. */
export function planChange(
  current: readonly FoundTable[],
  desired: readonly Table[],
): readonly [Transaction, Transaction, Transaction] | undefined {
  const among = <T extends TableName>(tables: readonly T[], table: TableName) =>
    tables.find((each) => tablePath(each) === tablePath(table));
  if (current.some(({ known }) => known === "nothing")) return undefined;
  const all = [
    ...desired.map((table) => changeSteps(among(current, table), table)),
    ...current.filter((table) => !among(desired, table)).map(removalSteps),
  ];
  if (!all.every((steps) => steps !== undefined)) return undefined;
  const early = all.flatMap((steps) => steps.early);
  const main = all.flatMap((steps) => steps.main);
  const late = all.flatMap((steps) => steps.late);
  return all.some(({ isApart }) => isApart) ? [early, main, late] : [[], [...early, ...main], late];
}

/** Returns one transaction that deletes some tables and creates others. It can lose packets. */
export function planReplacement(current: readonly TableName[], desired: readonly Table[]): Transaction {
  // Adding first makes the deletion succeed when there is no such table.
  const deletions = current.flatMap((table) => [ofTable("add", table), ofTable("delete", table)]);
  return [...deletions, ...(planChange([], desired)?.flat() ?? [])];
}

/** Returns one transaction that creates a table without its base chains, and deletes it. */
export function planTrial(table: Table): Transaction {
  const parts = table.parts.filter((part) => !isBase(part));
  return [...planReplacement([], [{ ...table, parts }]), ofTable("delete", table)];
}

/** Returns the transaction that loads the parts of a table's `recording` which `loaded` lacks. */
export function planRecording(table: Table, loaded: readonly Part[] = []): Transaction {
  const known = new Set(loaded.map(keyOf));
  const { chains, sets } = byKind((table.recording ?? []).filter((part) => !known.has(keyOf(part))));
  return [
    ...sets.map((set) => define(table, set)),
    ...chains.flatMap((chain) => [ofPart("flush", table, chain), ...addRules(table, chain)]),
  ];
}

function removalSteps(table: Table): Steps {
  const main = table.parts.filter(isBase).map((chain) => ofPart("flush", table, chain));
  return { early: [], main, late: [ofTable("delete", table)] };
}

function changeSteps(found: FoundTable | undefined, table: Table): Steps | undefined {
  const isTakeOver = found?.known === "names";
  const unmatched = new Set(found?.parts);
  // A part that is the same object as before is not read.
  const others = table.parts.filter((part) => isTakeOver || !unmatched.delete(part));
  const left = new Map(unmatched.values().map((part) => [keyOf(part), part]));
  const added: Part[] = [];
  const rewritten: Chain[] = [];
  const keptSets: (readonly [before: NamedSet, after: NamedSet])[] = [];
  for (const part of others) {
    const before = left.get(keyOf(part));
    left.delete(keyOf(part));
    if (!before) added.push(part);
    else if (isTakeOver ? isBase(before) !== isBase(part) : before.definition !== part.definition)
      return undefined;
    else if (part.kind !== "chain") keptSets.push([before as NamedSet, part]);
    else if (isTakeOver || !isSame((before as Chain).rules, part.rules)) rewritten.push(part);
  }
  const fresh = byKind(added);
  const former = byKind([...left.values()]);
  const unreached = fresh.chains.filter((chain) => !isBase(chain));
  const hooked = fresh.chains.filter(isBase);
  const hasOtherChains = fresh.chains.length + former.chains.length > 0;
  const ofSets = keptSets.map(([before, after]) => {
    const set = after.order === "first" && !hasOtherChains ? { ...after, order: undefined } : after;
    return isTakeOver ? refillSteps(table, set) : elementSteps(table, before, set);
  });
  const each = (verb: Command["verb"], parts: readonly Part[]) =>
    parts.map((part) => ofPart(verb, table, part));
  const newGroups = ofSets.flatMap(({ early }) => early);
  const leadsToChains = ({ main }: Steps, i: number) => keptSets[i]?.[1].kind === "map" && main.length > 0;
  // The elements of a former map may lead to a former chain.
  const deletions = [...each("flush", former.sets), ...each("delete", [...former.chains, ...former.sets])];
  return {
    isApart: newGroups.length > 0 || (unreached.length > 0 && ofSets.some(leadsToChains)),
    early: [
      ...(!found || isTakeOver ? [ofTable("add", table)] : []),
      ...unreached.map((chain) => define(table, chain)),
      ...fresh.sets.map((set) => ({ ...define(table, set), elements: elementsOf(set) })),
      ...unreached.flatMap((chain) => addRules(table, chain)),
      ...newGroups,
    ],
    main: [
      ...[...hooked, ...(isTakeOver ? rewritten : [])].map((chain) => define(table, chain)),
      ...each("flush", [...rewritten, ...former.chains]),
      ...ofSets.flatMap(({ main }) => main),
      ...[...hooked, ...rewritten].flatMap((chain) => addRules(table, chain)),
      ...(former.sets.length === 0 ? deletions : []),
    ],
    late: [...ofSets.flatMap(({ late }) => late), ...(former.sets.length > 0 ? deletions : [])],
  };
}

/** The steps for a set whose elements are unknown. With `first`, the former rules must not select a group of the new ones. */
function refillSteps(table: TableName, set: NamedSet): Steps {
  const main = [define(table, set)];
  if (isVolatile(set) && !set.groups) return { early: [], main, late: [] };
  if (set.order !== "first") return { early: [], main: [...main, ...refill(table, set)], late: [] };
  return { early: ofElements("add", table, set, elementsOf(set)), main, late: refill(table, set) };
}

function elementSteps(table: TableName, before: NamedSet, set: NamedSet): Steps {
  if (isVolatile(set)) return { early: [], main: [], late: [] };
  const gone = extraElements(before, set);
  const added = extraElements(set, before);
  const add = (elements: readonly Element[]) => ofElements("add", table, set, elements);
  const remove = (elements: readonly Element[]) => ofElements("delete", table, set, elements);
  // Deletions come first, so that a key of a map can get another value.
  if (set.order === "first") {
    const main = [...remove(gone.ofShared), ...add(added.ofShared)];
    return { early: add(added.ofGroups), main, late: remove(gone.ofGroups) };
  }
  const deletion = remove([...gone.ofGroups, ...gone.ofShared]);
  const addition = add([...added.ofGroups, ...added.ofShared]);
  if (set.order === "last") return { early: [], main: deletion, late: addition };
  // A new range may overlap a deleted one. nft reads all ranges of a set for each change anyway.
  const mayOverlap = deletion.length > 0 && addition.length > 0 && set.definition.includes("interval");
  return { early: [], main: mayOverlap ? refill(table, set) : [...deletion, ...addition], late: [] };
}

/** Returns the elements that `one` has and `other` lacks: those of groups that only `one` has, and those of shared groups. */
function extraElements(one: NamedSet, other: NamedSet) {
  const ofGroups: Element[] = [];
  const ofShared: Element[] = [];
  for (const [id, group] of one.groups ?? []) {
    const others = other.groups?.get(id);
    if (others === group) continue;
    group.forEach((value, key) => {
      if (others?.get(key) !== value) (others ? ofShared : ofGroups).push([key, value]);
    });
  }
  return { ofGroups, ofShared };
}

function refill(table: TableName, set: NamedSet): Transaction {
  return [ofPart("flush", table, set), ...ofElements("add", table, set, elementsOf(set))];
}

function elementsOf({ groups }: NamedSet): readonly Element[] {
  const elements: Element[] = [];
  for (const group of groups?.values() ?? []) for (const element of group) elements.push(element);
  return elements;
}

function ofElements(
  verb: Command["verb"],
  table: TableName,
  { name }: NamedSet,
  elements: readonly Element[],
): Transaction {
  return elements.length === 0 ? [] : [{ verb, kind: "element", table, name, elements }];
}

function addRules(table: TableName, { name, rules }: Chain): Transaction {
  return rules.map((body) => ({ verb: "add", kind: "rule", table, name, body }));
}

/** Linux refuses this if the part exists with another type. */
function define(table: TableName, part: Part): Command {
  return { ...ofPart("add", table, part), body: part.definition };
}

function ofPart(verb: Command["verb"], table: TableName, { kind, name }: Part): Command {
  return { verb, kind, table, name };
}

function ofTable(verb: Command["verb"], table: TableName): Command {
  return { verb, kind: "table", table };
}

function byKind(parts: readonly Part[]) {
  return {
    chains: parts.filter((part) => part.kind === "chain"),
    sets: parts.filter((part) => part.kind !== "chain"),
  };
}

function keyOf({ kind, name }: Part): string {
  return `${kind} ${name}`;
}

function isBase({ kind, definition }: Part): boolean {
  return kind === "chain" && definition !== "";
}

export function isVolatile({ definition }: Pick<NamedSet, "definition">): boolean {
  return /timeout|dynamic/.test(definition);
}

function isSame(a: readonly string[], b: readonly string[]): boolean {
  return a === b || (a.length === b.length && a.every((rule, i) => rule === b[i]));
}
