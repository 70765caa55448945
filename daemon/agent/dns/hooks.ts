/** The hooks by which parts shape the answers of DNS. At most one part has each, and it precedes the part that reads it. */
import type { Cidr, Ip } from "../../../base/addr/index.ts";
import type { LookupGuard } from "../../../dns/index.ts";

export interface DnsHooks {
  /** Decides which outside names a client may look up, and receives the answers. The part `dns` reads it. */
  readonly lookupGuard?: LookupGuard;
  /** Answers leave out the instances at these addresses. The part `catalog` reads it. */
  readonly unreachable?: UnreachableAddresses;
  /** The parts `dns` and `swarm services` read it. */
  readonly balancedAddresses?: BalancedAddresses;
  /** Containers of this host that are in no network of the fabric. The part `dns` reads it. */
  readonly guests?: GuestClients;
  /** Returns true while the rights of the agent's token are still to come, so that hidden names are no problem. Any part may have it. */
  awaitsRights?(): boolean;
}

export interface GuestClients {
  has(client: Ip): boolean;
  subnets(): readonly Cidr[];
  /** Returns the name servers that their engine lists behind Heddle, which its containers would ask without Heddle. */
  servers(): readonly Ip[];
}

export interface UnreachableAddresses {
  /** Returns the addresses of the node that do not work from here. */
  addressesOf(node: string): readonly Ip[];
  /** Calls the listener after each change. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void;
}

/** Returns the addresses of a service that this node balances; undefined while the service has none. */
export type BalancedAddresses = (service: string) => readonly Ip[] | undefined;
