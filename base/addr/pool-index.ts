/**
 * Finds the pool that contains an address, among pools that do not overlap. Immutable.
 *
 * Cost: one binary search per address, whose result is cached.
 */
import { partitionPoint } from "../search/index.ts";
import { type Cidr, cidrFamily, cidrFirst, cidrLast } from "./cidr.ts";
import { type Family, familyOf, type Ip, ipToBigInt, isIp, parseIp } from "./ip.ts";

interface PoolRange<Value> {
  readonly first: bigint;
  readonly last: bigint;
  readonly value: Value;
}

/** Above this number of cached addresses, the cache starts again. */
const cachedAddressesMax = 16_384;

export class PoolIndex<Value> {
  readonly #ranges: Record<Family, PoolRange<Value>[]> = { 4: [], 6: [] };
  readonly #cached = new Map<string, Value | undefined>();

  constructor(pools: Iterable<readonly [Cidr, Value]>) {
    for (const [cidr, value] of pools)
      this.#ranges[cidrFamily(cidr)].push({
        first: ipToBigInt(cidrFirst(cidr)),
        last: ipToBigInt(cidrLast(cidr)),
        value,
      });
    for (const ranges of Object.values(this.#ranges)) ranges.sort((a, b) => (a.first < b.first ? -1 : 1));
  }

  /** Returns undefined for an address outside of the pools, and for a host name. */
  at(address: string | undefined): Value | undefined {
    if (!address) return undefined;
    if (this.#cached.has(address)) return this.#cached.get(address);
    if (this.#cached.size >= cachedAddressesMax) this.#cached.clear();
    const value = isIp(address) ? this.#search(parseIp(address)) : undefined;
    this.#cached.set(address, value);
    return value;
  }

  #search(ip: Ip): Value | undefined {
    const ranges = this.#ranges[familyOf(ip)];
    const number = ipToBigInt(ip);
    const range = ranges[partitionPoint(ranges, ({ first }) => first <= number) - 1];
    return range && number <= range.last ? range.value : undefined;
  }
}
