/** Finds the node and network of any address in one view of the fabric, in time that does not grow with the fabric. */
import type { FlowEnd } from "../../api/index.ts";
import {
  type Cidr,
  cidrContains,
  cidrFamily,
  cidrFromIp,
  cidrPrefix,
  familyOf,
  type Ip,
} from "../../base/addr/index.ts";
import type { FabricView } from "../../daemon/agent/index.ts";
import { cachedEndsMax } from "../../daemon/process/index.ts";

export class AddressIndex {
  readonly view: FabricView;
  readonly #nodes = new Map<Ip, string>();
  readonly #claims = new Map<Cidr, { readonly node: string; readonly network: string }>();
  readonly #cache = new Map<Ip, FlowEnd>();
  /** The longest first: a static address may lie in a block of another node. */
  readonly #lengths: Readonly<Record<4 | 6, readonly number[]>>;

  constructor(view: FabricView) {
    this.view = view;
    for (const { name, address, fabric } of view.nodes.values())
      for (const ip of fabric ? [address, ...fabric.underlay] : []) this.#nodes.set(ip, name);
    for (const [node, prefixes] of view.prefixes)
      for (const { cidr, network } of prefixes) this.#claims.set(cidr, { node, network });
    const lengths = (family: 4 | 6) => {
      const cidrs = this.#claims.keys().filter((cidr) => cidrFamily(cidr) === family);
      return [...new Set(cidrs.map(cidrPrefix))].sort((a, b) => b - a);
    };
    this.#lengths = { 4: lengths(4), 6: lengths(6) };
  }

  /** Any address that a node has claimed counts as a container. Only that node knows better. */
  endAt(address: Ip): FlowEnd {
    if (this.#cache.size >= cachedEndsMax) this.#cache.clear();
    const end = this.#cache.get(address) ?? this.#search(address);
    this.#cache.set(address, end);
    return end;
  }

  #search(address: Ip): FlowEnd {
    const node = this.#nodes.get(address);
    if (node !== undefined) return { kind: "node", address, node };
    for (const length of this.#lengths[familyOf(address)]) {
      const claim = this.#claims.get(cidrFromIp(address, length));
      if (claim) return { kind: "container", address, ...claim };
    }
    const network = this.view.networks
      .values()
      .find(({ pools }) => pools.some(({ cidr }) => cidrContains(cidr, address)));
    return { kind: "outside", address, ...(network && { network: network.name }) };
  }
}
