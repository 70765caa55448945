/**
 * Changes the table of a node in place. Deleting and creating it in one transaction would lose packets: Linux empties the
 * maps of a deleted table at the commit, but runs its base chains until it has removed their hooks.
 */
import { canonicalTable } from "./canonical.ts";
import type { NftObject } from "./syntax.ts";

/** The table itself, a chain with its rules, or a set or map with its elements. */
interface Part {
  readonly kind: string;
  readonly place: NftObject;
  /** Canonical text without rules and elements. */
  readonly definition: string;
  readonly text: string;
}

const changeable = ["table", "chain", "set", "map"];

/**
 * Returns one transaction that gives a table with the canonical text `contents` these objects. It rewrites only the chains
 * and sets that differ. Returns undefined if the table is missing or must go, or if a part cannot be changed in place.
 */
export function changeTable(contents: string, objects: readonly NftObject[]): unknown[] | undefined {
  if (contents === "" || objects.length === 0) return undefined;
  const present = partsOf(contents.split("\n").map((line) => JSON.parse(line)));
  const wanted = partsOf(objects);
  const differs = (key: string) => present.get(key)?.text !== wanted.get(key)?.text;
  const outdated = [...present].filter(([key]) => differs(key));
  const fits = ([key, { kind, definition }]: [string, Part]) =>
    changeable.includes(kind) && definition === (wanted.get(key)?.definition ?? definition);
  if (!outdated.every(fits)) return undefined;
  return [
    ...outdated.map(([, { kind, place }]) => ({ flush: { [kind]: place } })),
    ...outdated.flatMap(([key, { kind, place }]) => (wanted.has(key) ? [] : { delete: { [kind]: place } })),
    ...objects.flatMap((object) => (differs(keyOf(object)) ? { add: object } : [])),
  ];
}

function partsOf(objects: readonly NftObject[]): ReadonlyMap<string, Part> {
  const parts = new Map<string, Part>();
  for (const [key, own] of Map.groupBy(objects, keyOf)) {
    const [kind, { elem: _elements, ...fields }] = entryOf(own[0] ?? {});
    const { family, table, name } = fields;
    const definition = canonicalTable([{ [kind]: fields }]);
    parts.set(key, { kind, place: { family, table, name }, definition, text: canonicalTable(own) });
  }
  return parts;
}

/** A rule has the key of its chain, which precedes it. */
function keyOf(object: NftObject): string {
  const [kind, { name, chain }] = entryOf(object);
  return kind === "rule" ? `chain ${chain}` : `${kind} ${name}`;
}

function entryOf(object: NftObject): readonly [kind: string, fields: NftObject] {
  const [kind = "", fields = {}] = Object.entries(object)[0] ?? [];
  return [kind, fields as NftObject];
}
