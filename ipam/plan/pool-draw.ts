/**
 * Chooses an IPv4 pool so that it does not overlap addresses in use.
 *
 * Candidates are blocks of /18 (16,384 addresses, 256 nodes). A small pool is less likely to collide with hosts
 * behind the default route, which no host can list. There are about 400 candidates, so two fabrics rarely
 * choose the same one. In order of preference:
 *
 *   1. 10.112.0.0 to 10.254.255.255 without the first quarter of each /16, because people and clouds number from there
 *      (Google's automatic subnets are at 10.128.0.0/20, 10.132.0.0/20 …). Kubernetes' services (10.96.0.0/12) end below.
 *   2. 172.24.0.0 to 172.30.255.255: Docker assigns from 172.17.0.0 upwards, Amazon's default network is 172.31.0.0/16.
 *   3. 100.64.0.0/10 (RFC 6598), for hosts whose VPN routes all private ranges. It is last because carriers, Tailscale
 *      and some clouds number their own services from it.
 */
import {
  type Cidr,
  cidrFromIp,
  cidrOverlaps,
  cidrPrefix,
  type Family,
  ipFromBytes,
} from "../../base/addr/index.ts";
import type { NetworkSpec } from "./network.ts";

/** A range that a host uses without Heddle. */
export interface UsedRange {
  readonly cidr: Cidr;
  /** A `route` leads there; an `address` is one that the host has or requires; a `peer` is currently connected. */
  readonly kind: "route" | "address" | "peer";
  /** Description for messages, for example `name server 10.0.0.2`. */
  readonly use: string;
}

/**
 * Second octets of 10.0.0.0/8 that container systems use by default: 128 to 131 OpenShift, 152 MicroK8s,
 * 233 Kubespray, 244 and 245 kubeadm with flannel and DigitalOcean.
 */
const othersDefaults = new Set([128, 129, 130, 131, 152, 233, 244, 245]);
const poolPrefix = 18;

const tiers: readonly (readonly Cidr[])[] = [
  blocksOf(10, 112, 254).filter((cidr) => !othersDefaults.has(Number(cidr.split(".")[1]))),
  blocksOf(172, 24, 30),
  // 100.100.0.0/16 contains Alibaba's metadata service and Tailscale's name server.
  blocksOf(100, 65, 126).filter((cidr) => !cidr.startsWith("100.100.")),
];

export const poolCandidates: readonly Cidr[] = tiers.flat();

/**
 * Returns a random free candidate of the first range that has one; undefined when all are in use. `random(n)`
 * returns an integer from 0 to n - 1.
 */
export function drawPool(used: readonly UsedRange[], random: (count: number) => number): Cidr | undefined {
  for (const tier of tiers) {
    const left = [...tier];
    while (left.length > 0) {
      const [drawn] = left.splice(random(left.length), 1);
      if (drawn !== undefined && usesOf(drawn, used).length === 0) return drawn;
    }
  }
  return undefined;
}

/**
 * Returns the families of the pools that a network still needs. One for Docker gets IPv6 only on request, as with
 * `docker network create`: most images listen on 0.0.0.0, and clients such as HAProxy try only the first address of a name.
 */
export function familiesToDraw({
  pools,
  docker,
  swarm,
  ipv6,
}: Pick<NetworkSpec, "pools" | "docker" | "swarm" | "ipv6">): readonly Family[] {
  if (pools.length === 0) return (ipv6 ?? !(docker || swarm)) ? [4, 6] : [4];
  return ipv6 && !pools.some(({ cidr }) => cidr.includes(":")) ? [6] : [];
}

/** Returns the uses that a pool would conflict with. Default routes cover every address and do not count. */
export function usesOf(pool: Cidr, used: readonly UsedRange[]): readonly UsedRange[] {
  return used.filter(({ cidr }) => !isDefaultRoute(cidr) && cidrOverlaps(cidr, pool));
}

/** True for a default route, and for its two halves (0.0.0.0/1 and 128.0.0.0/1), which VPN clients set in its place. */
export function isDefaultRoute(cidr: Cidr): boolean {
  return cidrPrefix(cidr) <= defaultPrefixMax;
}

const defaultPrefixMax = 3;

/** Returns the blocks of /18 except the first of each /16. */
function blocksOf(first: number, from: number, to: number): readonly Cidr[] {
  const seconds = Array.from({ length: to - from + 1 }, (_, i) => from + i);
  return seconds.flatMap((second) =>
    [64, 128, 192].map((third) =>
      cidrFromIp(ipFromBytes(Uint8Array.of(first, second, third, 0)), poolPrefix),
    ),
  );
}
