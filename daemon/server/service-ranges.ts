/**
 * The ranges of service addresses. A new fabric gets ranges that neither its networks nor this host use. They are then
 * in the store, so service addresses stay the same whatever else appears. The operator can set others.
 */
import {
  type Cidr,
  cidrFamily,
  cidrOverlaps,
  cidrPrefix,
  familyBits,
  type IpRange,
  printIpRange,
  rangeCidrs,
} from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { usedRanges } from "../../host/index.ts";
import {
  type NetworkRecord,
  type PoolAuthority,
  reservedRanges,
  type UsedRange,
  usesOf,
} from "../../ipam/index.ts";
import { drawServiceRanges, type Registry, serviceRangesWrite } from "../../registry/index.ts";
import type { Store } from "../../store/index.ts";
import { listValue, type StoredSetting } from "./shared-settings.ts";

export interface ServiceRangesOptions {
  readonly pools: Pick<PoolAuthority, "networks">;
  /** Set by the operator. */
  readonly desired: readonly Cidr[] | undefined;
  /** Those in the store; empty for a new fabric. */
  readonly current: readonly Cidr[];
  readonly publicRanges?: readonly IpRange[];
  /** Default: the ranges used by this host. */
  readonly used?: () => readonly UsedRange[];
}

/** @throws DAEMON_OPTION_INVALID */
export async function chooseServiceRanges(options: ServiceRangesOptions): Promise<readonly Cidr[]> {
  const { pools, desired, current, publicRanges = [], used = usedRanges } = options;
  if (current.length > 0 && (desired === undefined || desired.join() === current.join())) return current;
  const networks = await pools.networks();
  if (desired === undefined) return drawn(networks, used());
  const problem = faultOf(desired) ?? conflictOf(desired, networks, used(), publicRanges);
  if (problem === undefined) return desired;
  throw new FabricError("DAEMON_OPTION_INVALID", `read --service-range ${desired.join(" ")}: ${problem}`, {
    details: { wanted: desired },
  });
}

/** `desired` must have passed `chooseServiceRanges`. */
export function serviceRangeSetting(
  store: Store,
  registry: Pick<Registry, "serviceRanges" | "applied">,
  desired: readonly Cidr[] | undefined,
): StoredSetting {
  return {
    name: "service-range",
    own: desired && listValue(desired),
    current: () => (registry.serviceRanges.length > 0 ? listValue(registry.serviceRanges) : undefined),
    async adopt() {
      const { revision } = await store.txn({ success: desired ? [serviceRangesWrite(desired)] : [] });
      await registry.applied(revision);
    },
  };
}

/** @throws IPAM_NETWORK_INVALID */
export function assertNoServiceRange(
  { name, pools }: NetworkRecord,
  ranges: readonly Cidr[],
  verb: "create" | "update",
  publicRanges: readonly IpRange[] = [],
  routed: readonly Cidr[] = [],
): void {
  for (const { cidr: pool } of pools) {
    const among = (used: readonly Cidr[], what: string) =>
      used.filter((each) => cidrOverlaps(each, pool)).map((range) => `${range}, the range of ${what}`)[0];
    const use =
      among(ranges, "service addresses") ?? among(routed, "a route") ?? publicUseOf(pool, publicRanges);
    if (use)
      throw new FabricError(
        "IPAM_NETWORK_INVALID",
        `${verb} network ${JSON.stringify(name)}: pool ${pool} overlaps ${use}; choose another range`,
      );
  }
}

function publicUseOf(cidr: Cidr, publicRanges: readonly IpRange[]): string | undefined {
  const range = publicRanges.find((each) => rangeCidrs(each).some((part) => cidrOverlaps(part, cidr)));
  return range && `${printIpRange(range)}, a range of public addresses`;
}

function drawn(networks: readonly NetworkRecord[], used: readonly UsedRange[]): readonly Cidr[] {
  const pools = networks.flatMap((network) => network.pools);
  return drawServiceRanges(
    (range) =>
      !pools.some(({ cidr }) => cidrOverlaps(cidr, range)) &&
      // A route to exactly this range remains from an earlier run of Heddle on this host.
      usesOf(range, used).every(({ cidr }) => cidr === range),
  );
}

/** Pools may not be in it, but service addresses are by default. */
const futureUse = "240.0.0.0/4";
/** 14 usable addresses. */
const rangeBitsMin = 4;

function faultOf(desired: readonly Cidr[]): string | undefined {
  if (new Set(desired.map(cidrFamily)).size < desired.length)
    return "give at most one range per address family";
  for (const range of desired) {
    const prefixMax = familyBits(cidrFamily(range)) - rangeBitsMin;
    if (cidrPrefix(range) > prefixMax) return `${range} is too small; choose a /${prefixMax} or larger`;
    const reserved = reservedRanges.find(([each]) => each !== futureUse && cidrOverlaps(each, range));
    if (reserved) return `${range} touches ${reserved[0]}: ${reserved[1]}; choose another range`;
  }
  return undefined;
}

function conflictOf(
  desired: readonly Cidr[],
  networks: readonly NetworkRecord[],
  used: readonly UsedRange[],
  publicRanges: readonly IpRange[],
): string | undefined {
  for (const range of desired) {
    const publicUse = publicUseOf(range, publicRanges);
    if (publicUse) return `${range} overlaps ${publicUse}; choose an unused range`;
    const network = networks.find(({ pools }) => pools.some(({ cidr }) => cidrOverlaps(cidr, range)));
    if (network) return `${range} overlaps a pool of network "${network.name}"; choose an unused range`;
    const use = usesOf(range, used).find(({ cidr }) => cidr !== range);
    if (use) return `${range} includes ${use.use}; choose an unused range`;
  }
  return undefined;
}
