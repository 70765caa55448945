/**
 * The addresses by which nodes probe gateways, and under which the hosts of `--nodes` reach them. Pure.
 *
 * Every node derives the same addresses from the names of the nodes, so nothing is published, a gateway needs no block, and
 * it can tell a host from a container. No interface has these addresses, and they exist only inside the tunnels.
 */
import { hash } from "node:crypto";
import { cidrNth, type Family, type Ip, parseCidr } from "../../base/addr/index.ts";
import type { NodeRecord } from "../../registry/index.ts";

/** The first is reserved (RFC 1112 section 4), and the second lies beside the default ranges of service addresses. */
export const transitRanges = { 4: parseCidr("253.0.0.0/8"), 6: parseCidr("fd72:7272:253::/104") } as const;

export type TransitAddress = Readonly<Record<Family, Ip>>;

const addressCount = 2 ** 24;

/** Returns the addresses by node. Of two nodes with the same hash, the later one gets the next free address. */
export function transitAddresses(nodes: Iterable<NodeRecord>): ReadonlyMap<string, TransitAddress> {
  const members = [...nodes].flatMap(({ name, fabric }) => (fabric ? [{ name, epoch: fabric.epoch }] : []));
  const taken = new Set([0]);
  const addresses = new Map<string, TransitAddress>();
  for (const { name } of members.toSorted((a, b) => a.epoch - b.epoch || (a.name < b.name ? -1 : 1))) {
    let offset = hash("sha256", name, "buffer").readUInt32BE() % addressCount;
    while (taken.has(offset)) offset = (offset + 1) % addressCount;
    taken.add(offset);
    addresses.set(name, { 4: cidrNth(transitRanges[4], offset), 6: cidrNth(transitRanges[6], offset) });
  }
  return addresses;
}
