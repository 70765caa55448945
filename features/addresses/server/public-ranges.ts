/** Checks the operator's ranges of public addresses. They are usually part of a LAN, so only single addresses conflict. */
import {
  type Cidr,
  cidrOverlaps,
  type Ip,
  type IpRange,
  printIpRange,
  rangeCidrs,
  rangeContains,
} from "../../../base/addr/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { type NetworkRecord, reservedRanges } from "../../../ipam/index.ts";

export interface RangeUses {
  readonly networks: readonly Pick<NetworkRecord, "name" | "pools">[];
  readonly serviceRanges: readonly Cidr[];
  /** Descriptions by address, such as `the address of node h1`. */
  readonly addresses: ReadonlyMap<Ip, string>;
}

/** Maximum number of public ranges. */
export const publicRangesMax = 16;

/** @throws DAEMON_OPTION_INVALID */
export function assertPublicRanges(ranges: readonly IpRange[], uses: RangeUses): void {
  const fail = (problem: string) =>
    new FabricError("DAEMON_OPTION_INVALID", `read --public-range: ${problem}`);
  if (ranges.length > publicRangesMax)
    throw fail(`${ranges.length} ranges are more than the maximum of ${publicRangesMax}; give fewer`);
  for (const [index, range] of ranges.entries()) {
    const conflict = conflictOf(range, ranges.slice(0, index), uses);
    if (conflict) throw fail(`${printIpRange(range)} ${conflict}; choose unused addresses`);
  }
}

function conflictOf(range: IpRange, earlier: readonly IpRange[], uses: RangeUses): string | undefined {
  const taken: readonly (readonly [Cidr, string])[] = [
    ...uses.networks.flatMap(({ name, pools }) =>
      pools.map(({ cidr }) => [cidr, `pool ${cidr} of network "${name}"`] as const),
    ),
    ...uses.serviceRanges.map((cidr) => [cidr, `${cidr}, the range of service addresses`] as const),
    ...reservedRanges.map(([cidr, use]) => [cidr, `${cidr} (${use})`] as const),
    ...earlier.flatMap((other) => rangeCidrs(other).map((cidr) => [cidr, printIpRange(other)] as const)),
  ];
  const cidrs = rangeCidrs(range);
  const overlap = taken.find(([other]) => cidrs.some((cidr) => cidrOverlaps(cidr, other)));
  if (overlap) return `overlaps ${overlap[1]}`;
  const used = [...uses.addresses].find(([ip]) => rangeContains(range, ip));
  return used && `includes ${used[1]}`;
}
