/**
 * The addresses that hosts have in the pools, such as a node's source address for VXLAN. A peer must not reach them, and only
 * its own node knows each. So while the fabric has a gateway, every node publishes them.
 *
 * A gateway fails closed: until it has the records of a node, it closes all blocks of that node. The further addresses of
 * features/egress-names are another fact: they lie outside of the pools, and a node that has none publishes nothing.
 */
import { type Cidr, hostCidr, type Ip, isIp, parseIp } from "../../../base/addr/index.ts";
import type { RemotePrefix } from "../../../overlay/index.ts";
import { defineNodeFact } from "../../../registry/index.ts";

/** A record without an address says that the node has published the others, so it comes last. */
export const poolAddresses = defineNodeFact<readonly Ip[]>("poolAddresses", {
  encode: (addresses) => [...addresses.map((address) => ({ key: address, address })), { key: "published" }],
  decode(records) {
    const texts = records.map(({ address }) => address);
    return texts.includes("") ? texts.filter(isIp).map(parseIp) : undefined;
  },
});

export class ClosedAddresses {
  /** The last addresses of each node. They stay while its records are missing, as they are after a restore of the store. */
  readonly #known = new Map<string, readonly Ip[]>();
  /** The nodes without records, with the time since when. */
  #silent = new Map<string, number>();

  /** Returns the ranges to close. `prefixes` has the blocks of each node. */
  closed(
    published: ReadonlyMap<string, readonly Ip[]>,
    prefixes: ReadonlyMap<string, readonly RemotePrefix[]>,
    nowMs: number,
  ): readonly Cidr[] {
    for (const [node, addresses] of published) this.#known.set(node, addresses);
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
