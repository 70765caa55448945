/**
 * Keeps the cached responses of tenants apart. Each tenant has a scope, a number that follows from the client's address;
 * all other clients have scope 0. A tenant's key has its scope in place of the question's class, so the table needs no
 * further field. Only questions of the class IN are cached, and a query of another class never reaches the table.
 *
 * Cost: nothing without tenants; otherwise a binary search, and for a tenant a second hash of the question.
 */
import { type Cidr, cidrFirst, cidrLast, ipToBytes } from "../../base/addr/index.ts";
import type { ClientView } from "../serve/cookie.ts";

export interface ScopeRange {
  readonly first: Uint8Array;
  readonly last: Uint8Array;
  readonly scope: number;
}

type Client = Pick<ClientView, "bytes" | "at" | "length">;

/** @param poolsByScope the pools of scope 1, 2 and so on, which do not overlap. Returns them in the order of `scopeOf`. */
export function scopeRanges(poolsByScope: readonly (readonly Cidr[])[]): ScopeRange[] {
  return poolsByScope
    .flatMap((pools, at) =>
      pools.map((pool) => ({
        first: ipToBytes(cidrFirst(pool)),
        last: ipToBytes(cidrLast(pool)),
        scope: at + 1,
      })),
    )
    .sort((a, b) => compare({ bytes: a.first, at: 0, length: a.first.length }, b.first));
}

export function scopeOf(client: Client, ranges: readonly ScopeRange[]): number {
  let low = 0;
  let high = ranges.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const range = ranges[middle] as ScopeRange;
    if (compare(client, range.first) < 0) high = middle;
    else if (compare(client, range.last) > 0) low = middle + 1;
    else return range.scope;
  }
  return 0;
}

/** Writes the class of a key that ends at `end`. Both bytes of a scope have their high bit, so that neither is a letter. */
export function writeScope(key: Uint8Array, end: number, scope: number): void {
  key[end - 2] = scope === 0 ? 0 : 0x80 | (scope >> 7);
  key[end - 1] = scope === 0 ? 1 : 0x80 | (scope & 0x7f);
}

function compare({ bytes, at, length }: Client, address: Uint8Array): number {
  if (length !== address.length) return length - address.length;
  for (let i = 0; i < length; i++) {
    const difference = (bytes[at + i] as number) - (address[i] as number);
    if (difference !== 0) return difference;
  }
  return 0;
}
