/**
 * The DNS server's interface to the catalog. Implementations return facts. The rule for which instances an answer may
 * name is applied here (choose-instances.ts), so that it is the same for every implementation.
 *
 * Contract:
 * - A lookup returns a value, or a promise where the value must be fetched first. A rejected promise becomes SERVFAIL:
 *   reject only when it is unknown whether the item exists.
 * - Names are in lower case and are compared case-insensitively; datacenters are those of `datacenters()`.
 * - Results are snapshots: returned objects never change.
 * - Responses are cached until `onChange` reports a change of their sources. Announce a change after lookups return it,
 *   and before or soon after the writer gets its confirmation. A service's answer contains the address and state of its
 *   instances' nodes: when a node changes, announce its services, too.
 */

import { familyOf, type Ip, isIp, parseIp } from "../../base/addr/index.ts";
import type { Coordinate, Failback } from "../../registry/index.ts";

export type MaybePromise<T> = T | Promise<T>;

export type InstanceStatus = "passing" | "warning" | "critical";

/** A check of the instance or its node that is not passing. */
export interface FailingCheck {
  readonly id: string;
  readonly name: string;
  readonly status: Exclude<InstanceStatus, "passing">;
}

/** The metadata that shapes an answer (service-settings.ts). */
export interface AnswerSettings {
  readonly subset: number | undefined;
  readonly panicThreshold: number | undefined;
  readonly prefersZone: boolean;
}

export interface ServiceInstance {
  readonly node: string;
  /** Id of the instance on its node; absent where the node has only one instance of the service. */
  readonly id?: string;
  /** False when the node's lease is lost or the node is unreachable. */
  readonly nodeUp: boolean;
  /** At least one, usually at most one per address family. */
  readonly nodeAddresses: readonly Ip[];
  /** The service's own address, if it differs from its node's: an address, or a host name that becomes a CNAME. */
  readonly address?: string;
  /** Addresses by family that replace `address` or the node's: Consul's tagged addresses `lan_ipv4` and `lan_ipv6`. */
  readonly lanAddresses?: readonly Ip[];
  /** Its addresses in other networks than that of its main address. */
  readonly furtherAddresses?: readonly Ip[];
  /** 0 if there is none; the default port of an instance with several. */
  readonly port: number;
  /** Several ports with names. */
  readonly ports?: readonly { readonly name: string; readonly port: number }[];
  readonly tags: readonly string[];
  /** The worst status of its own and its node's checks. */
  readonly status: InstanceStatus;
  /** SRV weights while passing and while warning; 1 each if absent. */
  readonly weights?: { readonly passing: number; readonly warning: number };
  readonly meta?: Readonly<Record<string, string>>;
  /** An operator put the instance or its node into maintenance: no answer names it, even below the panic threshold. */
  readonly maintenance?: boolean;
  /** The instance changed its state too often and is suppressed (flap-damping.ts). */
  readonly damped?: boolean;
  /** Its address is private to another network: no answer names it, even below the panic threshold. */
  readonly unreachable?: boolean;
  /** No network of the client reaches it (client-instances.ts). */
  readonly isInOtherNetwork?: boolean;
  /** The settings of its network, if networks divide the service. Otherwise those of all instances apply. */
  readonly settings?: AnswerSettings | undefined;
  /** The checks that explain why `status` is not passing. */
  readonly failing?: readonly FailingCheck[];
  /** Zone of its node. */
  readonly zone?: string;
  /** Coordinate of its node. */
  readonly coordinate?: Coordinate;
}

/** Result of a prepared query. */
export interface QueryAnswer {
  /** The service that the query selects from. */
  readonly service: string;
  /** The service that a template has taken from the client's name, before any failover. */
  readonly askedService?: string | undefined;
  /** Further sources (changeKey) on which this result depends. */
  readonly dependsOn?: readonly string[];
  /** The instances to return, in no particular order. */
  readonly instances: readonly ServiceInstance[];
  /** 0: the TTL of the service applies. */
  readonly ttlSeconds: number;
  /** `_agent`, `_ip`, the name of a node, or "". */
  readonly near: string;
  /** Coordinate of the node that `near` names. */
  readonly origin?: Coordinate;
  /** The linked datacenter to which the query has failed over. */
  readonly datacenter?: string;
  /** Wall time since which that link is broken. */
  readonly staleSinceMs?: number | undefined;
}

/** Identifies an instance among those of its service. */
export function instanceKey({ node, id, port }: ServiceInstance): string {
  return `${node}/${id ?? port}`;
}

/** The address of an instance. */
export type Place =
  /** The first address is the main one. */
  | { readonly kind: "own"; readonly addresses: readonly Ip[] }
  | { readonly kind: "node"; readonly addresses: readonly Ip[] }
  | { readonly kind: "host"; readonly name: string };

export function placeOf({ address = "", lanAddresses = [], nodeAddresses }: ServiceInstance): Place {
  if (address !== "" && !isIp(address) && lanAddresses.length === 0)
    return { kind: "host", name: address.endsWith(".") ? address.slice(0, -1) : address };
  const stated = address === "" ? nodeAddresses : isIp(address) ? [parseIp(address)] : [];
  const families = new Set(lanAddresses.map(familyOf));
  const kept = stated.filter((ip) => lanAddresses.includes(ip) || !families.has(familyOf(ip)));
  const addresses = [...new Set([...kept, ...lanAddresses])];
  return { kind: addresses.every((ip) => nodeAddresses.includes(ip)) ? "node" : "own", addresses };
}

export interface NodeAnswer {
  readonly name: string;
  /** The tenant to which the machine belongs. */
  readonly tenant?: string;
  readonly up: boolean;
  readonly addresses: readonly Ip[];
  /** Set instead of addresses for a node outside the fabric. It becomes a CNAME. */
  readonly hostName?: string | undefined;
  readonly meta: Readonly<Record<string, string>>;
  readonly zone?: string;
  readonly coordinate?: Coordinate;
}

export type ReverseTarget =
  | { readonly kind: "node"; readonly name: string; readonly datacenter: string }
  | { readonly kind: "service"; readonly name: string; readonly datacenter: string }
  | {
      readonly kind: "container";
      /** Combines the names of the container and its network, for example `web.shop`. */
      readonly name: string;
      readonly datacenter: string;
      /** Its short ID. */
      readonly id?: string;
      readonly node?: string;
    };

/** Entries of the key/value store at and below a path. */
export interface KeyTree {
  readonly values: ReadonlyMap<string, string>;
  /** False when there are more entries than can be returned; `values` is then empty. */
  readonly complete: boolean;
}

export type CatalogChange =
  | {
      readonly kind: "service";
      readonly name: string;
      /** The instances after the change; absent when the reader has released them. */
      readonly instances?: () => readonly ServiceInstance[];
    }
  | { readonly kind: "node" | "query" | "service-address" | "remote" | "held"; readonly name: string }
  | { readonly kind: "container"; readonly name: string; readonly network: string }
  | { readonly kind: "reverse"; readonly ip: Ip }
  | { readonly kind: "keys"; readonly path: string }
  /** The set of nodes, their addresses or their states changed. */
  | { readonly kind: "nodes" }
  /** Anything may have changed, for example after a new snapshot or with another server. */
  | { readonly kind: "all" };

export interface Remote<T> {
  readonly found: T;
  /** Wall time since which the link is broken; undefined while it works. */
  readonly staleSinceMs?: number | undefined;
}

/** Lookups fail while the datacenter is unreachable. */
export interface FederatedCatalog {
  /** Returns the linked datacenters, nearest first. */
  readonly names: () => readonly string[];
  readonly service: (name: string, datacenter: string) => MaybePromise<Remote<readonly ServiceInstance[]>>;
  readonly node: (name: string, datacenter: string) => MaybePromise<Remote<NodeAnswer | undefined>>;
  /** Returns the last `heddle-failover` of a service, for the time when it has no instances. */
  readonly lastPolicy: (service: string) => string | undefined;
  /** Announces `failbackDue`. */
  readonly failback: Failback;
}

export function remoteChange(datacenter: string, kind: "service" | "node", name: string) {
  return { kind: "remote", name: `${datacenter}/${kind}/${name}` } as const satisfies CatalogChange;
}

/** Failed-over names must choose their target again. */
export const failbackDue = { kind: "remote", name: "failback" } as const satisfies CatalogChange;

export interface CatalogReader {
  /** Datacenters that show only their exports; they are not among `datacenters()`. */
  readonly federation?: FederatedCatalog | undefined;
  /** All instances in any state; undefined if the service does not exist. */
  service(name: string, datacenter: string): MaybePromise<readonly ServiceInstance[] | undefined>;
  node(name: string, datacenter: string): MaybePromise<NodeAnswer | undefined>;
  /** The service's own addresses, which lead to its healthy instances: at most one per family, or none. */
  serviceAddresses(name: string, datacenter: string): MaybePromise<readonly Ip[]>;
  /** Returns undefined if no prepared query has this name. */
  query(name: string, datacenter: string): MaybePromise<QueryAnswer | undefined>;
  nodes(datacenter: string): MaybePromise<readonly NodeAnswer[]>;
  /**
   * Addresses of the containers with this name or alias in the network, except those on nodes that are down. If some belong
   * to the given Compose project, the others are left out.
   */
  container(name: string, network: string, datacenter: string, project?: string): MaybePromise<readonly Ip[]>;
  /** Returns the owners of this address; empty if there are none. */
  reverse(ip: Ip): MaybePromise<readonly ReverseTarget[]>;
  /** The key `path` and all keys that begin with `path` and a slash. */
  keys(path: string): MaybePromise<KeyTree>;
  /** Names of the known datacenters in lower case, including our own. */
  datacenters(): readonly string[];
  /**
   * Wall time since which the data may be out of date; undefined while it is current. A change of this value is
   * announced as `all`. Absent: the data is always current.
   */
  staleSinceMs?(): number | undefined;
  /** Milliseconds since the reader last confirmed that its data of the source (changeKey) is current. */
  ageMs?(source: string): number | undefined;
  /** Explains why the reader withholds the source (changeKey) or a part of it; undefined if it withholds nothing. */
  whyHidden?(source: string): MaybePromise<string | undefined>;
  /** Calls the listener after each change. Returns a function that unsubscribes. */
  onChange(listener: (change: CatalogChange) => void): () => void;
}

/** Identifies both the source of an answer and a change of it. */
export function changeKey(change: Exclude<CatalogChange, { kind: "all" }>): string {
  if (change.kind === "reverse") return `reverse/${change.ip}`;
  if (change.kind === "nodes") return "nodes";
  if (change.kind === "keys") return `keys/${change.path}`;
  const name = change.name.toLowerCase();
  return change.kind === "container"
    ? `container/${change.network.toLowerCase()}/${name}`
    : `${change.kind}/${name}`;
}
