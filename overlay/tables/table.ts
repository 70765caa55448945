/**
 * An nftables table as data that can be compared. Definitions, rules and elements are text: by default in the language
 * of nft(8), which nft reads a sixth faster than JSON, and which can say more (json-notation.ts has the other form).
 */
import type { TableName } from "./names.ts";

export interface Chain {
  readonly kind: "chain";
  readonly name: string;
  /** Empty unless it is a base chain. */
  readonly definition: string;
  readonly rules: readonly string[];
}

/** Key → value; the value is empty in a set. */
export type Elements = ReadonlyMap<string, string>;

export interface NamedSet {
  readonly kind: "set" | "map";
  readonly name: string;
  readonly definition: string;
  /**
   * The elements, in groups that share no key. A group that is the same object as before is not read, so a change costs
   * only as much as its groups.
   *
   * A set with timeouts or with the flag `dynamic` changes by itself, so it is never compared. Its groups are written only
   * if the set is new or its table is taken over. Without groups, it keeps its elements even then.
   */
  readonly groups?: ReadonlyMap<string | number, Elements> | undefined;
  /**
   * `first`: rules select its groups, so a new group is added before the rules change, and a former one is removed afterwards.
   * `last`: it catches the packets that a map has missed, so it gains elements only after the maps have theirs.
   */
  readonly order?: "first" | "last" | undefined;
}

export type Part = Chain | NamedSet;

export interface Table extends TableName {
  readonly parts: readonly Part[];
  /**
   * Sets that count packets, and the rules of chains that `parts` leaves empty. They get a transaction of their own, so a
   * kernel that lacks nft_log or nft_limit still filters. Their names begin with `record`, and the sets are never emptied.
   */
  readonly recording?: readonly Part[] | undefined;
}

/** The words of nft(8) for each address family. */
export const families = [
  { family: 4, ip: "ip", type: "ipv4_addr" },
  { family: 6, ip: "ip6", type: "ipv6_addr" },
] as const;

export function regularChain(name: string, rules: readonly string[] = []): Chain {
  return { kind: "chain", name, definition: "", rules };
}

export interface Hook {
  readonly name: string;
  readonly type?: "nat";
  readonly hook: string;
  readonly priority: number;
}

export function baseChain({ name, type, hook, priority }: Hook, rules: readonly string[]): Chain {
  const definition = `type ${type ?? "filter"} hook ${hook} priority ${priority}; policy accept;`;
  return { kind: "chain", name, definition, rules };
}

/** @param type may be followed by flags, as in `ipv4_addr; flags interval`. That of a map contains ` : `. */
export function namedSet(
  name: string,
  type: string,
  groups?: NamedSet["groups"],
  order?: NamedSet["order"],
): NamedSet {
  return { kind: type.includes(" : ") ? "map" : "set", name, definition: `type ${type};`, groups, order };
}

/** Returns the keys of a set, or the keys and values of a map, as its only group. */
export function oneGroup(
  elements: Iterable<string | readonly [string, string]>,
): ReadonlyMap<string, Elements> {
  const group = new Map<string, string>();
  for (const each of elements) typeof each === "string" ? group.set(each, "") : group.set(each[0], each[1]);
  return new Map([["", group]]);
}

/** nft has no escapes in strings, so each character that a name cannot have becomes `_`. */
export function quoted(name: string): string {
  return `"${name.replace(/[^\w.:/-]/g, "_")}"`;
}
