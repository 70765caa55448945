/**
 * The content of views. It contains only data that responses need: a check's output or an index would send a delta to
 * every subscriber for nothing.
 *
 * - `fabric`: the store's own keys and values under `ipam/networks/`, `ipam/blocks/`, `ipam/statics/`,
 *   `catalog/nodes/`, `bgp/peers/`, `peers/gateways/`, `routes` and `service-addresses/public/`
 * - `peers/<node>`: the store's own keys and values under `peers/served/<node>/`; only for that node
 * - `service/<name>`: `<node>/<id>` (both percent-encoded) → ServiceViewItem; for the members of a selector that a
 *   policy names also `groupProgressKey` → GroupProgressItem
 * - `nodes`: name → NodeListItem, for all nodes of the fabric
 * - `node/<name>`: `node` → NodeViewItem; empty when there is no such node
 * - `keys/<path>`: the key itself and each key below `<path>/` → KeyViewItem, or only `overflowKey` when there are too
 *   many
 * - `query/<name>`: the result of a prepared query for that name: `query` → QueryViewItem, and `<node>/<id>` →
 *   ServiceViewItem for each instance that may be returned; empty when no query answers for the name
 * - `service-addresses`: `ranges` → the ranges of service addresses, `service/<name>` → BalancedServiceItem, and
 *   `instance/<name>/<node>/<id>` → BalancedInstanceItem; empty while no service has an address
 * - `service-address/<name>`: `addresses` → the service's own addresses; empty if it has none
 * - `reverse/<ip>`: `node/<node>` or `service/<node>/<id>` → ReverseViewItem; a container is listed only under its own
 *   name
 */
import type { Ip } from "../base/addr/index.ts";
import {
  type AskedAt,
  type CheckStatus,
  type Coordinate,
  containerNameKind,
  type NodeRecord,
  nodeFactView,
  type PublicAt,
  primaryNameTag,
  type ServiceRecord,
} from "../registry/index.ts";

export interface CheckBrief {
  readonly id: string;
  readonly name: string;
  readonly status: CheckStatus;
  /** Empty for a check of the node. */
  readonly serviceId: string;
}

export interface ServiceViewItem {
  readonly node: NodeRecord;
  readonly service: ServiceRecord;
  /** Checks of the node, including its liveness, and of the instance. */
  readonly checks: readonly CheckBrief[];
  /** Coordinate of the node; only in views of queries that sort by proximity. */
  readonly coordinate?: Coordinate;
}

type NamedInstance = Pick<ServiceViewItem, "node" | "service">;

export function instanceItemKey({ node, service }: NamedInstance): string {
  return `${encodeURIComponent(node.name)}/${encodeURIComponent(service.id)}`;
}

/** The nodes that have not registered their members of a selector. Each list has the first few names. */
export interface GroupProgressItem {
  /** Their agents run, or have stopped a moment ago. */
  readonly awaited: readonly string[];
  readonly stopped: readonly string[];
  /** Release 0.10.0 reads it. */
  readonly earlier: readonly [];
}

/** The key of an instance has a slash. */
export const groupProgressKey = "progress";

export interface QueryViewItem {
  /** The service of the query. */
  readonly service: string;
  /** The service that a template has taken from the client's name, before any failover. Releases before 0.10.0 omit it. */
  readonly askedService?: string;
  /** 0 means the TTL of the service. */
  readonly ttlSeconds: number;
  /** A node, `_agent`, `_ip` or "", as in the query. */
  readonly near: string;
  /** Coordinate of the node named in `near`. */
  readonly origin?: Coordinate;
  /** The linked datacenter to which the query has failed over. */
  readonly datacenter?: string;
  /** Wall time since which that link is broken. */
  readonly staleSinceMs?: number | undefined;
}

export interface NodeViewItem {
  readonly node: NodeRecord;
  /** Checks of the node itself, including its liveness. */
  readonly checks: readonly CheckBrief[];
  readonly coordinate?: Coordinate;
}

export interface NodeListItem {
  readonly up: boolean;
  /** Servers of release 0.3.0 and earlier never send it. */
  readonly inMaintenance?: true;
  readonly tenant?: string;
  readonly addresses: readonly Ip[];
}

export type ReverseViewItem =
  | { readonly kind: "node"; readonly name: string }
  | { readonly kind: "service"; readonly name: string; readonly node: string }
  /** Name of a container and its network, for example `web.shop.docker`. */
  | { readonly kind: "container"; readonly name: string; readonly node: string };

/** Returns the key and the item of an instance in the view of its address. An alias of a container has none. */
export function reverseItem(instance: NamedInstance): readonly [string, ReverseViewItem] | undefined {
  const { node, service } = instance;
  const isContainer = service.kind === containerNameKind;
  if (isContainer && !service.tags.includes(primaryNameTag)) return undefined;
  const item = { kind: isContainer ? "container" : "service", name: service.name, node: node.name } as const;
  return [`service/${instanceItemKey(instance)}`, item];
}

/** A service with an address of its own. */
export interface BalancedServiceItem {
  readonly name: string;
  readonly addresses: readonly Ip[];
  readonly isSticky: boolean;
  /** Releases before 0.8.0 neither send nor read it. */
  readonly prefersZone?: true;
  /** Releases before 0.9.0 neither send nor read this and `publicAt`. */
  readonly askedAt?: AskedAt;
  readonly publicAt?: PublicAt;
}

/** An instance to which the address leads: see registry/service-addresses. */
export interface BalancedInstanceItem {
  readonly addresses: readonly Ip[];
  /** Its addresses in other networks. */
  readonly further?: readonly Ip[];
  readonly ports: readonly (readonly [port: number, reached: number])[];
  readonly weight: number;
  /** The zone of its node, if the service prefers the client's zone. */
  readonly zone?: string;
}

export interface KeyViewItem {
  /** UTF-8. */
  readonly value: string;
}

/** Marks a view with too many keys; no key of the store is empty. */
export const overflowKey = "";

export const serviceAddressesView = "service-addresses";
export const serviceRangesItem = "ranges";
/** Prefix of the views of single services. */
export const serviceAddressView = "service-address/";
export const fabricView = "fabric";
/** View of the certificate authorities; its only item is a TrustSummary. */
export const trustView = "trust";
export const authoritiesItem = "authorities";

export function wireguardPeersView(node: string): string {
  return `peers/${node}`;
}

/** True for a view that holds a secret of its node. */
export function isWireguardPeersView(view: string): boolean {
  return view.startsWith(wireguardPeersView(""));
}

/** True for a view that an agent saves without delay, because it decides which packets pass after a loss of power. */
export function isSavedAtOnce(view: string): boolean {
  return view === fabricView || view === nodeFactView("poolAddresses") || isWireguardPeersView(view);
}
