/**
 * The addresses that no DNS answer may admit. Whoever controls an allowed name could otherwise point it at a container, at a
 * node, or at the metadata service of a cloud.
 */

import {
  type Cidr,
  cidrContains,
  type Ip,
  ipFromBytes,
  ipToBytes,
  parseCidr,
} from "../../base/addr/index.ts";
import type { FabricView } from "../../daemon/agent/index.ts";
import { metadataRanges } from "../../ipam/index.ts";
import type { NodeDesired } from "../../overlay/index.ts";

/** RFC 6890, unless noted. */
const specialRanges = [
  "0.0.0.0/8",
  "127.0.0.0/8",
  // Multicast, reserved and broadcast.
  "224.0.0.0/3",
  // Unspecified, loopback and IPv4-compatible.
  "::/96",
  "::ffff:0:0/96",
  "fe80::/10",
  "ff00::/8",
]
  .map((text) => parseCidr(text))
  .concat(metadataRanges);

/** A NAT64 gateway translates these to the IPv4 address in their last four bytes (RFC 6052). */
const nat64Range = parseCidr("64:ff9b::/96");

export type AppliedRanges = Pick<NodeDesired, "serviceRanges" | "publicRanges" | "delegatedPools">;

export class InsideAddresses {
  readonly #view: () => Pick<FabricView, "pools" | "nodes">;
  readonly #applied: () => AppliedRanges;
  readonly #isOfHost: (ip: Ip) => boolean;
  #nodes: { readonly of: FabricView["nodes"]; readonly addresses: ReadonlySet<string> } | undefined;

  /** `isOfHost` knows the further addresses of nodes (host-addresses.ts). */
  constructor(
    view: () => Pick<FabricView, "pools" | "nodes">,
    applied: () => AppliedRanges,
    isOfHost: (ip: Ip) => boolean = () => false,
  ) {
    this.#isOfHost = isOfHost;
    this.#view = view;
    this.#applied = applied;
  }

  has(ip: Ip): boolean {
    if (cidrContains(nat64Range, ip)) return this.has(ipFromBytes(ipToBytes(ip).subarray(12)));
    const { serviceRanges = [], publicRanges = [], delegatedPools = [] } = this.#applied();
    const contain = (ranges: readonly Cidr[]) => ranges.some((range) => cidrContains(range, ip));
    return (
      [specialRanges, this.#view().pools, serviceRanges, publicRanges, delegatedPools].some(contain) ||
      this.#nodeAddresses().has(ip) ||
      this.#isOfHost(ip)
    );
  }

  /** A node without an agent is only an entry of the catalog, such as that of an external service. The tagged addresses include the public one. */
  #nodeAddresses(): ReadonlySet<string> {
    const { nodes } = this.#view();
    if (this.#nodes?.of !== nodes) {
      const addresses = nodes
        .values()
        .flatMap(({ address, fabric, taggedAddresses = {} }) =>
          fabric ? [address, ...fabric.underlay, ...Object.values(taggedAddresses)] : [],
        );
      this.#nodes = { of: nodes, addresses: new Set(addresses) };
    }
    return this.#nodes.addresses;
  }
}
