/**
 * Checks the subnets of a Docker network on an existing fabric network. Docker shows the subnets that it
 * requested. So they must be the fabric network's pools; otherwise `docker network inspect` would show another
 * block.
 */
import { type Cidr, cidrFamily } from "../../../base/addr/index.ts";
import type { PlannedNetwork } from "./fabric-plan.ts";

/** Undefined when the block is a pool of the network; else the reason why not, with the correct options. */
export function subnetProblem({ name, pools }: PlannedNetwork, cidr: Cidr | undefined): string | undefined {
  if (cidr !== undefined && pools.some((pool) => pool.cidr === cidr)) return undefined;
  const words = subnetWords(pools.map((pool) => pool.cidr)).join(" ");
  const what = cidr === undefined ? "its subnets must be named" : `${cidr} is not one of its pools`;
  return `network "${name}" exists, and ${what}: docker network create -d heddle --ipam-driver heddle ${words} -o heddle.network=${name} …`;
}

/** Returns the options of `docker network create` that select these pools. */
export function subnetWords(cidrs: readonly Cidr[]): readonly string[] {
  const subnets = cidrs.map((cidr) => `--subnet ${cidr}`);
  return cidrs.some((cidr) => cidrFamily(cidr) === 6) ? ["--ipv6", ...subnets] : subnets;
}
