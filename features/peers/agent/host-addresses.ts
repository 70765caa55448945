/**
 * The addresses that hosts have in the pools, such as a node's source address for VXLAN. A peer must not reach them, and only
 * its own node knows each. So while the fabric has a gateway, every node publishes them as internal records.
 *
 * A gateway fails closed: until it has the records of a node, it closes all blocks of that node.
 */
import { type Cidr, hostCidr, type Ip, isIp, parseIp } from "../../../base/addr/index.ts";
import type { RemotePrefix } from "../../../overlay/index.ts";
import { containerNameKind, hostAddresses, isInternal, type ServiceRecord } from "../../../registry/index.ts";

/** A record without an address says that the node has published the others, so it comes last. */
export function hostAddressRecords(node: string, addresses: readonly Ip[]): readonly ServiceRecord[] {
  return [...addresses, ""].map((address) => ({
    node,
    id: hostAddresses.idPrefix + (address || "published"),
    name: hostAddresses.name,
    kind: containerNameKind,
    tags: [],
    address,
    port: 0,
    meta: {},
    weights: { passing: 1, warning: 1 },
    enableTagOverride: false,
    taggedAddresses: {},
  }));
}

export class HostAddresses {
  /** The last addresses of each node. They stay while its records are missing, as they are after a restore of the store. */
  readonly #known = new Map<string, readonly Ip[]>();
  /** The nodes without records, with the time since when. */
  #silent = new Map<string, number>();

  /** Returns the ranges to close. `prefixes` has the blocks of each node. */
  closed(
    records: Iterable<ServiceRecord>,
    prefixes: ReadonlyMap<string, readonly RemotePrefix[]>,
    nowMs: number,
  ): readonly Cidr[] {
    for (const [node, own] of Map.groupBy([...records].filter(isInternal), (record) => record.node)) {
      const texts = own.map(({ address }) => address);
      if (texts.includes("")) this.#known.set(node, texts.filter(isIp).map(parseIp));
    }
    for (const node of this.#known.keys()) if (!prefixes.has(node)) this.#known.delete(node);
    const silent = prefixes.keys().filter((node) => !this.#known.has(node));
    this.#silent = new Map(silent.map((node) => [node, this.#silent.get(node) ?? nowMs]));
    return [...prefixes].flatMap(
      ([node, blocks]) => this.#known.get(node)?.map((ip) => hostCidr(ip)) ?? blocks.map(({ cidr }) => cidr),
    );
  }

  /** Returns the nodes whose blocks have been closed since that time or longer. */
  silentSince(atMs: number): readonly string[] {
    return [...this.#silent].flatMap(([node, sinceMs]) => (sinceMs <= atMs ? node : [])).toSorted();
  }
}
