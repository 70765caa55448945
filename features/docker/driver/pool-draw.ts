/**
 * Chooses a block for a Docker network that requests any. Docker repeats RequestPool until a block does not
 * overlap a route of the host, and meanwhile holds the previous ones. So a held block is never returned again.
 *
 * The choice is random instead of sequential: two engines that choose at the same time, without each other's
 * latest state, should not get the same block. If they do, the address plan refuses the second.
 */
import {
  addressCount,
  type Cidr,
  cidrFamily,
  cidrFromIp,
  cidrOverlaps,
  type Family,
  ipFromBytes,
  parseCidr,
  subnetAt,
  subnetCount,
} from "../../../base/addr/index.ts";

/** By default 2,048 blocks of 4,096 addresses. */
const drawRange: Cidr = parseCidr("10.128.0.0/9");
const defaultPrefixes = { 4: 20, 6: 64 } as const;
/** The prefix lengths of that range, and of fd00::/8. */
const shortestPrefixes = { 4: 9, 6: 8 } as const;
/** Number of attempts before the range counts as full: with half of it in use, the probability of a failure is 2⁻⁶⁴. */
const triesMax = 64;

/** Undefined when no block is that large, or every attempt found one in `taken`. `random(n)` returns n random bytes. */
export function drawPool(
  family: Family,
  taken: readonly Cidr[],
  random: (size: number) => Uint8Array,
  prefix: number = defaultPrefixes[family],
): Cidr | undefined {
  if (prefix < shortestPrefixes[family]) return undefined;
  const rivals = taken.filter((cidr) => cidrFamily(cidr) === family);
  for (let tries = 0; tries < triesMax; tries++) {
    const candidate = family === 4 ? draw4(random(4), prefix) : draw6(random(5), prefix);
    if (!rivals.some((cidr) => cidrOverlaps(cidr, candidate))) return candidate;
  }
  return undefined;
}

function draw4(bytes: Uint8Array, prefix: number): Cidr {
  const number = new DataView(bytes.buffer, bytes.byteOffset).getUint32(0);
  return subnetAt(drawRange, prefix, BigInt(number) % subnetCount(drawRange, prefix));
}

/** A unique local block (RFC 4193): fd00::/8, 40 random bits, subnet 0. */
function draw6(bytes: Uint8Array, prefix: number): Cidr {
  const address = new Uint8Array(16);
  address[0] = 0xfd;
  address.set(bytes, 1);
  return cidrFromIp(ipFromBytes(address), prefix);
}

/** Number of addresses to try individually, in the order of the range. */
export function candidateCount(range: Cidr): number {
  const count = addressCount(range);
  return count > 65_536n ? 65_536 : Number(count);
}
