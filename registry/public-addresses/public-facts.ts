/** The state from which public addresses are chosen and counted. Pure. */
import {
  type Family,
  familyOf,
  type Ip,
  type IpRange,
  rangeContains,
  rangeSize,
} from "../../base/addr/index.ts";
import type { PublicRecord } from "./public-record.ts";

export interface PublicFacts {
  readonly ranges: readonly IpRange[];
  readonly records: ReadonlyMap<Ip, PublicRecord>;
  /** The names of nodes by their addresses, which nobody gets. */
  readonly nodes: ReadonlyMap<Ip, string>;
}

/** Returns the number of addresses of a family in the ranges, which must not overlap. */
export function usableAddresses(family: Family, { ranges, nodes }: Omit<PublicFacts, "records">): bigint {
  const own = ranges.filter(({ first }) => familyOf(first) === family);
  const ofNodes = [...nodes.keys()].filter((ip) => own.some((range) => rangeContains(range, ip)));
  return own.reduce((sum, range) => sum + rangeSize(range), 0n) - BigInt(ofNodes.length);
}
