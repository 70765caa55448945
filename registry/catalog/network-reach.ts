/**
 * Which instances of a service a network reaches, and whose metadata applies to which. Pure.
 *
 * The name of a service is global, but each of its addresses belongs to a network, because pools never overlap. An
 * undefined network stands for the addresses outside of all pools, such as those of nodes. The rule is that of base/reach;
 * network policies are not considered.
 */
import { type Cidr, familyOf, type Ip, isIp, PoolIndex, parseIp } from "../../base/addr/index.ts";
import { type ReachingNetwork, reaches } from "../../base/reach/index.ts";
import type { ServiceRecord } from "../model.ts";

export interface ReachedNetwork extends ReachingNetwork {
  readonly pools: readonly (Cidr | { readonly cidr: Cidr })[];
}

/** The network of an instance's main address, and then those of its further addresses. */
export type InstanceNetworks = readonly (string | undefined)[];

export class NetworkReach {
  /** The same text for the same networks, pools and isolation. */
  readonly digest: string;
  /** False if every container reaches every address. */
  readonly hasBorders: boolean;
  readonly #networks = new Map<string, ReachingNetwork>();
  readonly #pools: PoolIndex<string>;

  constructor(networks: Iterable<ReachedNetwork> = []) {
    const all: [Cidr, string][] = [];
    for (const { name, policy, pools } of networks) {
      this.#networks.set(name, { name, policy });
      for (const pool of pools) all.push([typeof pool === "string" ? pool : pool.cidr, name]);
    }
    this.#pools = new PoolIndex(all);
    this.digest = all
      .map(([cidr, name]) => `${name} ${this.#networks.get(name)?.policy} ${cidr}`)
      .sort()
      .join();
    const policies = [...this.#networks.values()].map(({ policy }) => policy);
    this.hasBorders = policies.some(
      (policy) => policy === "internal" || (policy !== "open" && policies.length > 1),
    );
  }

  get names(): readonly string[] {
    return [...this.#networks.keys()];
  }

  /** Returns undefined for an address outside of the pools, and for a host name. */
  networkOf(address: string | undefined): string | undefined {
    return this.#pools.at(address);
  }

  /** Returns true if the containers of `from` may connect to the addresses of `to`. */
  reaches(from: string, to: string | undefined): boolean {
    if (from === to) return true;
    const own = this.#networks.get(from);
    const other = to === undefined ? to : this.#networks.get(to);
    // A network that this view lacks reaches only the outside, and no other network reaches it.
    if (!own) return to === undefined;
    return (to === undefined || other !== undefined) && reaches(own, other);
  }

  /** Returns true unless both networks reach each other. Metadata does not cross such a border, so no client shapes a shared service. */
  areApart(a: string | undefined, b: string | undefined): boolean {
    return (a !== undefined && !this.reaches(a, b)) || (b !== undefined && !this.reaches(b, a));
  }

  /** Returns true if some network reaches a part of these, but not all. Clients must then get different instances. */
  divides(networks: Iterable<string | undefined>): boolean {
    const distinct = [...new Set(networks)];
    if (distinct.length < 2) return false;
    return this.#networks
      .keys()
      .some((from) => new Set(distinct.map((to) => this.reaches(from, to))).size > 1);
  }

  /** Returns those further addresses of an instance that lie in the first network which a client in `from` reaches. */
  furtherFor(from: readonly string[], further: readonly Ip[] = []): readonly Ip[] {
    const first = further.find((ip) => from.some((network) => this.reaches(network, this.networkOf(ip))));
    return first ? further.filter((ip) => this.networkOf(ip) === this.networkOf(first)) : [];
  }
}

/** Returns the name of the tagged address of an instance in a further network. */
export function furtherAddressTag(network: string, ip: Ip): string {
  return `heddle-ipv${familyOf(ip)}-${network}`;
}

/** Returns the addresses of an instance in other networks than that of its main address. */
export function furtherAddresses({ taggedAddresses }: Pick<ServiceRecord, "taggedAddresses">): readonly Ip[] {
  return Object.entries(taggedAddresses).flatMap(([tag, { address }]) =>
    /^heddle-ipv[46]-/.test(tag) && isIp(address) ? [parseIp(address)] : [],
  );
}
