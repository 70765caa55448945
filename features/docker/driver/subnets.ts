/**
 * Checks the subnets of a Docker network on an existing fabric network. Docker shows the subnets that it
 * requested. So they must be the fabric network's pools; otherwise `docker network inspect` would show another
 * block. Also chooses the addresses of a subnet in which services may have fixed ones.
 */
import {
  addressCount,
  type Cidr,
  cidrContains,
  cidrFamily,
  cidrNth,
  type Ip,
  subnetCount,
} from "../../../base/addr/index.ts";
import { shellWord } from "../../../base/text/index.ts";
import type { ClaimedBlock, PlannedNetwork } from "./fabric-plan.ts";

/** In a subnet with more blocks, a fixed address is unlikely to lie in the block of another node. */
const singlySharedBlocksMax = 64n;

/** Undefined when the block is a pool of the network; else the reason why not, with the correct options. */
export function subnetProblem({ name, pools }: PlannedNetwork, cidr: Cidr | undefined): string | undefined {
  if (cidr !== undefined && pools.some((pool) => pool.cidr === cidr)) return undefined;
  const words = subnetWords(pools.map((pool) => pool.cidr)).join(" ");
  const what = cidr === undefined ? "its subnets must be named" : `${cidr} is not one of its pools`;
  return `network "${name}" exists, and ${what}; \`heddle network update ${shellWord(name)} --docker\` creates it on all hosts, or use: docker network create -d heddle --ipam-driver heddle ${words} -o heddle.network=${name} …`;
}

/** Returns the options of `docker network create` that select these pools. */
export function subnetWords(cidrs: readonly Cidr[]): readonly string[] {
  const subnets = cidrs.map((cidr) => `--subnet ${cidr}`);
  return cidrs.some((cidr) => cidrFamily(cidr) === 6) ? ["--ipv6", ...subnets] : subnets;
}

/**
 * Returns the addresses of a small subnet in the order in which a node should claim them one by one, because a block would
 * take the fixed addresses of other hosts' services with it. Empty if the node should use blocks.
 *
 * People fix low, round and high addresses, so .160 to .199 of a /24 come first. `turn` rotates these, so that a node rarely
 * takes the address of another node's stopped container.
 */
export function singleAddresses(
  subnet: Cidr,
  blockPrefix: number,
  blocks: readonly ClaimedBlock[],
  turn: number,
): readonly Ip[] {
  if (subnetCount(subnet, blockPrefix) > singlySharedBlocksMax || blocks.some(({ isOwn }) => isOwn))
    return [];
  const all = Array.from({ length: Number(addressCount(subnet)) }, (_, at) => cidrNth(subnet, at));
  const start = Math.floor((all.length * 5) / 8);
  const end = Math.ceil((all.length * 25) / 32);
  const first = start + (turn % (end - start));
  return [
    ...all.slice(first, end),
    ...all.slice(start, first),
    ...all.slice(0, start).reverse(),
    ...all.slice(end),
  ].filter((ip) => !blocks.some(({ cidr }) => cidrContains(cidr, ip)));
}
