/**
 * The network `pods` of `--pod-pool`, so that a manifest needs no command that creates it.
 *
 * Pods of a previous plugin may still run in the same range. Such a plugin gives this host a route to each node's subnet, so
 * a new pool excludes the parts that this host uses. No new pod then gets the address of an old one.
 */
import { type Cidr, cidrContainsCidr, cidrFirst, cidrFromIp, cidrPrefix } from "../../../base/addr/index.ts";
import { type Fault, isFabricError } from "../../../base/errors/index.ts";
import type { Log, PodNetwork } from "../../../daemon/process/index.ts";
import { usedRanges } from "../../../host/index.ts";
import {
  defaultBlockPrefix,
  excludesMax,
  isGathering,
  type NetworkRecord,
  type PoolAuthority,
  type UsedRange,
} from "../../../ipam/index.ts";
import type { Store } from "../../../store/index.ts";

const name = "pods";

export interface PodNetworkOptions {
  readonly store: Store;
  readonly pools: Pick<PoolAuthority, "createNetwork" | "updateNetwork" | "networks">;
  readonly desired: PodNetwork;
  readonly log: Pick<Log, "warn">;
  /** Default: the ranges used by this host. */
  readonly used?: () => readonly UsedRange[];
}

/**
 * Creates the network, or adds the pools that it lacks. Returns a description of the settings that cannot be applied.
 * @throws IPAM_NETWORK_INVALID
 */
export async function ensurePodNetwork(options: PodNetworkOptions): Promise<Fault | undefined> {
  const { store, pools, desired, log, used = usedRanges } = options;
  // A recovery restores the network from the reports of the nodes.
  if (await isGathering(store)) return undefined;
  const poolOf = (cidr: Cidr) => {
    const exclude = usedParts(cidr, used());
    if (exclude.length === 0) return { cidr };
    log.warn({ pool: cidr, exclude }, "this host uses parts of --pod-pool, so pods get no addresses there");
    return { cidr, exclude };
  };
  const current = (await pools.networks()).find((network) => network.name === name);
  if (!current) {
    const { backend = "auto" } = desired;
    try {
      await pools.createNetwork({ name, pools: desired.pools.map(poolOf), backend, policy: "open" });
    } catch (error) {
      // Another server was faster.
      if (!isFabricError(error, "IPAM_NETWORK_EXISTS")) throw error;
    }
    return undefined;
  }
  const added = desired.pools.filter((pool) => !current.pools.some(({ cidr }) => cidr === pool));
  const difference = differenceOf(current, desired);
  if (difference === undefined && added.length > 0)
    await pools.updateNetwork(name, { pools: added.map(poolOf) });
  return difference;
}

/** A pool cannot be removed, so a replaced one is reported and adds nothing. */
function differenceOf(current: NetworkRecord, { pools, backend }: PodNetwork): Fault | undefined {
  const missing = current.pools.map(({ cidr }) => cidr).filter((cidr) => !pools.includes(cidr));
  if (missing.length > 0)
    return {
      summary: `--pod-pool lacks ${missing.join(" and ")} of network "${name}"; a pool cannot be removed`,
      fix: "list it again",
    };
  if (backend !== undefined && backend !== current.backend)
    return {
      summary: `network "${name}" has the backend ${current.backend}, which cannot change`,
      fix: `set --pod-backend ${current.backend}`,
    };
  return undefined;
}

/** Returns the used parts of the pool as whole blocks, widened until a pool can exclude them all. */
function usedParts(pool: Cidr, used: readonly UsedRange[]): readonly Cidr[] {
  const inside = used.map(({ cidr }) => cidr).filter((cidr) => cidr !== pool && cidrContainsCidr(pool, cidr));
  for (let prefix = defaultBlockPrefix(pool); ; prefix--) {
    const widened = new Set(
      inside.map((cidr) => cidrFromIp(cidrFirst(cidr), Math.min(prefix, cidrPrefix(cidr)))),
    );
    if (widened.size <= excludesMax) return [...widened];
  }
}
