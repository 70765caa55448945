/**
 * Parts of the container address ranges that this host uses itself, as detected by a running agent
 * (daemon/agent/host/range-watch.ts). The host keeps them, so it cannot reach containers there. The fix is another range that is
 * free on this host.
 */
import { hash } from "node:crypto";
import { type Cidr, cidrFamily, cidrPrefix } from "../../../base/addr/index.ts";
import {
  defaultBlockPrefix,
  drawPool,
  type NetworkRecord,
  type UsedRange,
  usesOf,
} from "../../../ipam/index.ts";
import { drawServiceRanges } from "../../../registry/index.ts";
import { type SharedRange, serviceRangesName } from "../../ranges/shared-ranges.ts";
import { uniqueLocalBlock } from "../../ranges/unique-local.ts";
import { usedRanges } from "../../ranges/used-ranges.ts";
import type { Check, Command, HostProblem } from "../check.ts";

const flannelRoute = / by (cni0|flannel[\w.-]*)$/;
const code = "host-address-range";

export const addressRange: Check<readonly UsedRange[]> = {
  name: "address range",
  read: (host, { sharedRanges }) =>
    sharedRanges.length === 0 ? [] : usedRanges({ read: (path) => host.read(path) ?? "", env: process.env }),
  judge: (used, { pools, sharedRanges, sharedNetworks, dockerBridges }) => {
    const networks = new Set(sharedRanges.map(({ network }) => network));
    return [...networks].flatMap((network): HostProblem[] => {
      if (network === serviceRangesName) return [serviceRange(sharedRanges, used)];
      const shared = sharedRanges.filter((range) => range.network === network);
      const [first] = shared;
      if (!first) return [];
      if (shared.some(({ use }) => flannelRoute.test(use)))
        return [{ code, facts: { ...first, kind: "flannel" } }];
      const bridge = dockerBridges?.find(({ link }) => shared.some(({ use }) => use.endsWith(` by ${link}`)));
      const taken = new Set(shared.map(({ pool }) => pool));
      const free = pools
        .filter((each) => each.network === network)
        .map(({ cidr }) => (taken.has(cidr) ? freePool(cidr, used) : cidr));
      const record = sharedNetworks?.find(({ name }) => name === network);
      const way = { bridge: bridge?.network, free, commands: recreation(network, free, record) };
      return [{ code, facts: { ...first, kind: "pool", more: shared.length - 1, ...way } }];
    });
  },
};

/** Returns commands only if they can repeat every setting, because an omitted one may weaken the network. */
function recreation(name: string, pools: readonly Cidr[], record: NetworkRecord | undefined): Command[] {
  if (!record || record.pools.some(({ gateway, exclude }) => gateway !== undefined || exclude?.length))
    return [];
  return [
    ["heddle", "network", "rm", name],
    ["heddle", "network", "create", name, "--pool", ...pools, ...optionsOf(record, pools)],
  ];
}

/** Returns the options of `heddle network create` that differ from its defaults. `pools` replace the network's, in order. */
function optionsOf(network: NetworkRecord, pools: readonly Cidr[]): string[] {
  const { backend, policy, separate, masquerade, advertise, mtu, labels = {} } = network;
  const options: string[] = [];
  if (backend === "wireguard") options.push("--encrypt");
  else if (backend !== (policy === "internal" ? "vxlan" : "auto")) options.push("--backend", backend);
  if (policy !== "isolated") options.push("--policy", policy);
  if (separate === false) options.push("--no-separate");
  else if (separate && !network.closedByDefault) options.push("--separate");
  if (network.docker) options.push("--docker");
  if (network.swarm) options.push("--swarm");
  if (network.routedClients) options.push("--routed-clients", network.routedClients);
  if (network.deny) options.push("--deny", ...network.deny);
  if (network.allowMetadata) options.push("--allow-metadata");
  if (network.allow) options.push("--allow", ...network.allow);
  if (!masquerade) options.push("--no-masquerade");
  if (advertise) options.push("--advertise");
  if (mtu !== undefined) options.push("--mtu", `${mtu}`);
  if (network.pools.some(({ cidr, blockPrefix }) => blockPrefix !== defaultBlockPrefix(cidr))) {
    const prefixes = pools.map((pool, at) => Math.max(cidrPrefix(pool), network.pools[at]?.blockPrefix ?? 0));
    options.push("--block-prefix", ...prefixes.map(String));
  }
  const pairs = Object.entries(labels).map(([key, value]) => `${key}=${value}`);
  return pairs.length > 0 ? [...options, "--label", ...pairs] : options;
}

/** The option replaces all ranges, so it repeats those without a conflict. */
function serviceRange(sharedRanges: readonly SharedRange[], used: readonly UsedRange[]): HostProblem {
  const shared = sharedRanges.filter(({ network }) => network === serviceRangesName);
  const taken = [...new Set(shared.map(({ pool }) => pool))];
  return {
    code,
    facts: { kind: "services", taken, use: shared[0]?.use, free: otherServiceRanges(taken, used) },
  };
}

/**
 * Returns a free pool, or the same one if routes cover every private range. Each examination names the same pool,
 * because the agent logs a problem with another fix as a new one.
 */
function freePool(taken: Cidr, used: readonly UsedRange[]): Cidr {
  const seed = hash("sha256", taken, "buffer");
  if (cidrFamily(taken) === 6) return uniqueLocalBlock(seed);
  return drawPool(used, (count) => seed.readUInt32BE() % count) ?? taken;
}

/** Returns free ranges of both families, for a fabric whose ranges a host uses itself. */
function otherServiceRanges(taken: readonly Cidr[], used: readonly UsedRange[]): readonly Cidr[] {
  return drawServiceRanges((range) => !taken.includes(range) && usesOf(range, used).length === 0);
}
