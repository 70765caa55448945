/**
 * Reads the numbers of selections and ports from the kernel's tables of policies, as after a restart. A packet inside the former
 * rules must not find a member of a new selection under its number, nor the chain of another port.
 */
import { type Listings, type Table, tablePath } from "../../../overlay/index.ts";
import { declared } from "../declared.ts";

interface ListedObject {
  readonly chain?: { readonly name: string };
  readonly rule?: { readonly chain: string; readonly expr: unknown };
  readonly map?: { readonly name: string; readonly elem?: unknown };
}

function objectsOf(found: Listings, table: keyof typeof declared.tables): readonly ListedObject[] {
  return (found.get(tablePath(declared.tables[table])) ?? []) as readonly ListedObject[];
}

/** Returns the numbers of selections that the rules use, and possibly others. */
export function selectionNumbers(found: Listings): ReadonlySet<number> {
  const texts = objectsOf(found, "packets").map(({ rule }) => JSON.stringify(rule?.expr ?? ""));
  const lookups = texts.filter((text) => /"@((peers|ports|names|ranges)[46]|numbers)"/.test(text));
  return new Set(lookups.flatMap((text) => text.match(/\b\d+\b/g) ?? []).map(Number));
}

/** Returns the numbers of the bridges' ports, by name. No two are equal, whatever another program has written. */
export function portNumbers(found: Listings): ReadonlyMap<string, number> {
  const { elem = [] } = objectsOf(found, "frames").find(({ map }) => map?.name === "receivers")?.map ?? {};
  const tags = JSON.stringify(elem).matchAll(/\["([^"]+)","727[23]:([1-9a-f][\da-f]{0,2})"\]/g);
  const names = new Map(tags.map(([, name = "", digits = ""]) => [Number.parseInt(digits, 16), name]));
  return new Map(names.entries().map(([number, name]) => [name, number]));
}

/** True if the numbers of the selections mean the same in both, because the name of a chain has a hash of its rules. */
export function hasSameChains(found: Listings, [desired]: readonly Table[]): boolean {
  const listed = new Set(objectsOf(found, "packets").flatMap(({ chain }) => chain?.name ?? []));
  const wanted = new Set(desired?.parts.flatMap(({ kind, name }) => (kind === "chain" ? name : [])));
  return listed.symmetricDifference(wanted).size === 0;
}

/** False for a table that was deleted or flushed. */
export function hasRules(found: Listings): boolean {
  return ["egress", "ingress"].every((chain) =>
    objectsOf(found, "packets").some(({ rule }) => rule?.chain === chain),
  );
}
