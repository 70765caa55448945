/**
 * Refuses a set that the store cannot hold, and explains its size by the entries of the file. A stored member
 * has its section, its name twice and its defaults.
 */
import { FabricError } from "../../../base/errors/index.ts";
import { count, formatNumber } from "../../../base/text/index.ts";
import { bgpLimits } from "../../../bgp/index.ts";
import { ipamLimits } from "../../../ipam/index.ts";
import { registryLimits } from "../../../registry/index.ts";
import { routeLimits } from "../../routes/limits.ts";
import { setLimits } from "../limits.ts";

/** In the other order, the first apply would remove the entries from the fabric. */
export const splitAdvice = "to a file with another set name, and apply that file first, with --adopt";

export interface SizedMember {
  /** For example `key shop/logo`. */
  readonly title: string;
  readonly bytes: number;
  /** The part of `bytes` that the `ipBlock` entries of a policy take. Like keys, they cost a plan little. */
  readonly rangeBytes: number;
  readonly at: readonly (string | number)[];
}

/** No stored member is smaller. */
const memberBytesMin = 50;

/**
 * Runs before any entry is read, because a plan compares each network and each BGP peer with all others.
 * @throws SET_LIMIT
 */
export function assertEntryCounts(
  declaration: Readonly<Record<string, unknown>>,
  networksMax: number = ipamLimits.networksMax,
): void {
  const ofFabric: ReadonlyMap<string, readonly [max: number, fix: string]> = new Map([
    ["networks", [networksMax, "remove some, or raise limits.networks on the servers"]],
    ["bgpPeers", [bgpLimits.peersMax, "remove some"]],
    ["routes", [routeLimits.routesMax, "join neighbouring ranges"]],
    ["queries", [registryLimits.queriesMax, "remove some"]],
  ] as const);
  const ofSet = (section: string) => {
    const bytesMax = section === "keys" ? setLimits.setBytesMax : setLimits.setEntriesBytesMax;
    return [Math.floor(bytesMax / memberBytesMin), `move entries ${splitAdvice}`] as const;
  };
  for (const [section, entries] of Object.entries(declaration)) {
    const length = typeof entries === "object" ? Object.keys(entries ?? {}).length : 0;
    const [max, fix] = ofFabric.get(section) ?? ofSet(section);
    if (length <= max) continue;
    const holder = ofFabric.has(section) ? `the ${formatNumber(max)} that a fabric holds` : "a set holds";
    throw new FabricError(
      "SET_LIMIT",
      `declare ${section.slice(0, 100)}: ${count(length, "entry")} are more than ${holder}; ${fix}`,
      { details: { at: [section] } },
    );
  }
}

/** @throws SET_LIMIT, with the place of the first entry that does not fit */
export function assertSetSize(set: string, members: readonly SizedMember[], isUpgraded: boolean): void {
  const { setBytesMax, setEntriesBytesMax } = setLimits;
  const withoutRanges = members.map((each) =>
    each.rangeBytes ? { ...each, bytes: each.bytes - each.rangeBytes } : each,
  );
  const large = withoutRanges.find(({ bytes }) => bytes + 2 > setEntriesBytesMax);
  if (large) {
    const { title, bytes, at } = large;
    throw new FabricError(
      "SET_LIMIT",
      `declare ${title}: stored as JSON it takes ${kibibytes(bytes)}, and an entry of a set may take ${kibibytes(setEntriesBytesMax)}; ${at[0] === "keys" ? keyAdvice : "shorten it"}`,
      { details: { at } },
    );
  }
  const others = withoutRanges.filter(({ at }) => at[0] !== "keys");
  assertFitting(set, others, setEntriesBytesMax, " apart from keys and ipBlock entries");
  assertFitting(set, members, setBytesMax, "");
  if (!isUpgraded) assertFitting(set, members, setEntriesBytesMax, " until `heddle upgrade finish`");
}

function assertFitting(
  set: string,
  members: readonly SizedMember[],
  bytesMax: number,
  condition: string,
): void {
  // The brackets of the list, and a comma between members.
  let total = 1;
  const fitting = members.findIndex(({ bytes }) => {
    total += bytes + 1;
    return total > bytesMax;
  });
  const first = members[fitting];
  if (!first) return;
  throw new FabricError(
    "SET_LIMIT",
    `declare ${first.title}: set "${set}" is full after ${formatNumber(fitting)} of its ${count(members.length, "entry")}, ` +
      `because it holds ${kibibytes(bytesMax)}${condition}, and storing an entry adds about 60 bytes and its name again; ` +
      `move this entry and ${formatNumber(members.length - fitting - 1)} more ${splitAdvice}`,
    { details: { at: first.at } },
  );
}

export const keyAdvice = "leave the key out of the set, and store it with `heddle kv put`";

export function kibibytes(bytes: number): string {
  return `${formatNumber(Math.ceil(bytes / 1024))} KiB`;
}
