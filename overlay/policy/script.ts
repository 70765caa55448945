/** Commands of nft(8) as text, one per line. nft reads a large table a sixth faster than its JSON form. */
import { nftFamily, nftTableName } from "../entry/ownership.ts";
import { policyTableName } from "./filter-table.ts";

export type Script = readonly string[];

export const segmentFamily = "bridge";
export const packetTable = `${nftFamily} ${policyTableName}`;
export const frameTable = `${segmentFamily} ${policyTableName}`;
/** See flows/ended-table.ts. */
export const endedTableName = "heddle_ended";
export const endedTable = `${nftFamily} ${endedTableName}`;
/** See flows/crowded-table.ts. */
export const crowdedTableName = "heddle_conntrack";

/** The tables that count and sample refused packets (nft/refusals.ts). */
export const refusingTables = [
  ...[nftFamily, segmentFamily].flatMap((family) =>
    [nftTableName, policyTableName].map((name) => [family, name] as const),
  ),
  [nftFamily, endedTableName] as const,
  [nftFamily, crowdedTableName] as const,
];

export const families = [
  { family: 4, ip: "ip", type: "ipv4_addr" },
  { family: 6, ip: "ip6", type: "ipv6_addr" },
] as const;

/** Adding first makes the deletion succeed when there is no such table. */
export function removeTable(table: string): Script {
  return [`add table ${table}`, `delete table ${table}`];
}

export interface Hook {
  readonly name: string;
  readonly type?: "nat";
  readonly hook: string;
  readonly priority: number;
}

export function baseChain(
  table: string,
  { name, type, hook, priority }: Hook,
  rules: readonly string[],
): Script {
  return [
    `add chain ${table} ${name} { type ${type ?? "filter"} hook ${hook} priority ${priority}; policy accept; }`,
    ...rules.map((rule) => `add rule ${table} ${name} ${rule}`),
  ];
}

/** Deletes first, so that a key of a map can get another value. */
export function elementChanges(
  table: string,
  set: string,
  gone: readonly string[],
  added: readonly string[],
): Script {
  return [
    ...(gone.length > 0 ? [`delete element ${table} ${set} { ${gone.join()} }`] : []),
    ...(added.length > 0 ? [`add element ${table} ${set} { ${added.join()} }`] : []),
  ];
}

export function difference<T>(a: ReadonlySet<T>, b: ReadonlySet<T>): readonly T[] {
  return [...a].filter((each) => !b.has(each));
}

/** nft has no escapes in strings, so each character that a name cannot have becomes `_`. */
export function quoted(name: string): string {
  return `"${name.replace(/[^\w.:/-]/g, "_")}"`;
}
