/**
 * Which address a service has. The store keeps an offset for each service, and the ranges: an address is the range's
 * first one plus the offset, in both families. The offset is derived from the name, so a fabric whose store was lost
 * nearly always gives the same addresses again.
 *
 * The default IPv4 range is in 240.0.0.0/4, which the internet does not route (RFC 1112 section 4) and which Linux treats
 * as unicast. It can therefore overlap no pool, and hardly ever a route of a host.
 */
import { createHash } from "node:crypto";
import { addressCount, type Cidr, cidrFamily, cidrNth, type Ip, parseCidr } from "../../base/addr/index.ts";

const numbers = Array.from({ length: 128 }, (_, i) => i);
/** 65,534 addresses each. */
const candidates = [
  numbers.map((i) => parseCidr(`240.${72 + i}.0.0/16`)),
  numbers.map((i) => parseCidr(`fd72:7272:${(0x7272 + i).toString(16)}::/112`)),
];

/** Returns the first range of each family that is free, so nearly always the same ones. */
export function drawServiceRanges(isFree: (range: Cidr) => boolean): readonly Cidr[] {
  return candidates.flatMap((ranges) => ranges.find(isFree) ?? []);
}

/**
 * Services with an address of their own; further ones get none, and the server logs it.
 *
 * Maximum number of services with an address; a smaller range has room for fewer.
 */
export const serviceAddressesMax = 10_000;

/** Stored per service. */
export interface AssignedOffset {
  /** In lower case. */
  readonly name: string;
  readonly offset: number;
  /** The service is gone since this time; its address stays reserved for a while. */
  readonly goneAtMs?: number | undefined;
  /** The identity of the service's tenant. Absent in records of 0.9.0. */
  readonly tenant?: string | undefined;
}

/** Number of usable offsets, which start at 1: the first and the last address of a range are left out. */
export function offsetsIn(ranges: readonly Cidr[]): number {
  const sizes = ranges.map((range) => Number(addressCount(range)) - 2);
  return sizes.length === 0 ? 0 : Math.max(0, Math.min(...sizes));
}

/** Returns the first free offset from the name's own one; undefined when all are in use. */
export function freeOffset(
  name: string,
  count: number,
  isTaken: (offset: number) => boolean,
): number | undefined {
  const start = createHash("sha256").update(name.toLowerCase()).digest().readUInt32BE() % Math.max(1, count);
  for (let tries = 0; tries < count; tries++) {
    const offset = 1 + ((start + tries) % count);
    if (!isTaken(offset)) return offset;
  }
  return undefined;
}

export function addressesAt(ranges: readonly Cidr[], offset: number): readonly Ip[] {
  return ranges.toSorted((a, b) => cidrFamily(a) - cidrFamily(b)).map((range) => cidrNth(range, offset));
}
