/**
 * Turns the kernel's tables of policies into the desired ones when only their listing is known, as after a restart.
 * Deleting and creating them in one transaction would lose packets: Linux empties the maps of a deleted table at the
 * commit, but runs its base chains until it has removed their hooks.
 *
 * The desired tables must not use a number of the listed ones. Their chains and members can then stand beside the old
 * ones, and the change takes the three steps of `changeFilter`.
 */
import { isRecordSet } from "../nft/refusals.ts";
import type { Script } from "./script.ts";

type Kind = "chain" | "set" | "map";
type ListedObject = Partial<Record<Kind, { readonly name: string; readonly hook?: string }>> & {
  readonly rule?: { readonly expr: unknown };
};

/** The objects of each table that exists, by `FAMILY NAME`. */
export type Listings = ReadonlyMap<string, readonly unknown[]>;

interface Named {
  readonly kind: Kind;
  /** `FAMILY TABLE NAME`. */
  readonly path: string;
  readonly isBase: boolean;
}

/** The sets whose elements have the number of a selection or of a bridge's port. */
const numberedSet = /^inet \w+ ((peers|ports|names)[46]|receivers)$/;

/** Returns the numbers of selections and ports that the tables use, and possibly others. */
export function numbersIn(listings: Listings): ReadonlySet<number> {
  const numbers = new Set<number>();
  for (const { rule, map } of [...listings.values()].flat() as ListedObject[]) {
    const text = JSON.stringify(rule?.expr ?? map ?? "");
    if (/"@(peers|ports|names)[46]"/.test(text))
      for (const [digits] of text.matchAll(/\b\d+\b/g)) numbers.add(Number(digits));
    if (map?.name === "receivers")
      for (const [, digits = ""] of text.matchAll(/"\w+:(\w+)"/g)) numbers.add(Number.parseInt(digits, 16));
  }
  return numbers;
}

/**
 * Returns three transactions with the result of `script`, which creates the tables from nothing. Returns undefined if
 * another program has given an object a name that a command cannot quote.
 */
export function takeOver(listings: Listings, script: Script): readonly Script[] | undefined {
  const listed = namedObjects(listings);
  if (!listed.every(({ path }) => /^\w+ \w+ \w+$/.test(path))) return undefined;
  const commands = script.map(parse);
  const wanted = new Set(commands.map(({ kind, path }) => `${kind} ${path}`));
  const isWanted = ({ kind, path }: Named) => wanted.has(`${kind} ${path}`);
  const chains = listed.filter(({ kind }) => kind === "chain");
  const sets = listed.filter(({ kind }) => kind !== "chain");
  const reachable = new Set([...chains, ...commands.filter(({ isBase }) => isBase)].map(({ path }) => path));
  const isMember = ({ kind, path }: Command) => kind === "element" && numberedSet.test(path);
  const isUnused = (command: Command) =>
    command.kind === "chain" || command.kind === "rule"
      ? !reachable.has(command.path)
      : command.kind !== "element" || isMember(command);
  const lines = (isMeant: (command: Command) => boolean) => commands.filter(isMeant).map(({ line }) => line);
  const each = (verb: string, objects: readonly Named[]) =>
    objects.map(({ kind, path }) => `${verb} ${kind} ${path}`);
  const formerChains = chains.filter((chain) => !isWanted(chain));
  const formerSets = sets.filter((set) => !isWanted(set));
  // A packet inside the former rules must find all their sets unchanged, so a set that goes is emptied only afterwards.
  const isRefilled = (set: Named) => isWanted(set) && !numberedSet.test(set.path);
  const switched = [...chains.filter((chain) => chain.isBase || isWanted(chain)), ...sets.filter(isRefilled)];
  return [
    lines(isUnused),
    [...each("flush", switched), ...lines((command) => !isUnused(command))],
    [
      ...each("flush", [...sets.filter((set) => !isRefilled(set)), ...formerChains]),
      ...lines(isMember),
      ...each("delete", [...formerChains, ...formerSets]),
      ...[...listings.keys()].flatMap((table) =>
        wanted.has(`table ${table}`) ? [] : `delete table ${table}`,
      ),
    ],
  ];
}

/** Leaves out the record of refused packets, whose counts stay. */
function namedObjects(listings: Listings): readonly Named[] {
  return [...listings].flatMap(([table, objects]) =>
    (objects as readonly ListedObject[]).flatMap((object) =>
      (["chain", "set", "map"] as const).flatMap((kind) => {
        const { name, hook } = object[kind] ?? {};
        if (name === undefined || (kind === "set" && isRecordSet(name))) return [];
        return { kind, path: `${table} ${name}`, isBase: hook !== undefined };
      }),
    ),
  );
}

type Command = ReturnType<typeof parse>;

/** The path of a rule is that of its chain, and the path of an element is that of its set. */
function parse(line: string) {
  const [, kind, ...place] = line.split(" ", 5);
  return { line, kind, path: place.join(" "), isBase: kind === "chain" && line.includes(" hook ") };
}
