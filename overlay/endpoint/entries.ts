/**
 * The kernel entries of one endpoint, in the host and in the container, as data. Attach adds them, check looks
 * for them, the reconciler maintains the host's. Cost: 1 entry per address.
 *
 * - The container has permanent neighbour entries: resolving 169.254.1.1 must not depend on the host's routing
 *   table, and proxy ARP replies only on hosts with a default route.
 * - The host has none: plugins of a chain may change the container's MAC after the attachment, so the host
 *   resolves it by ARP and ND (settings.ts). No container can claim another's address that way, because
 *   the host's route decides on which interface it asks.
 * - Addresses are /32 with a link-scope route to the gateway: no container sees another as its neighbour, so
 *   every packet passes the host's routing and its filters.
 */
import {
  cidrContains,
  cidrPrefix,
  familyBits,
  familyOf,
  hostCidr,
  type Ip,
  type Mac,
} from "../../base/addr/index.ts";
import { mainTable, scopeHost, scopeLink } from "../../kernel/index.ts";
import { gateway6, gatewayOf, routeProtocol } from "../entry/ownership.ts";
import type { TableEntry } from "../entry/table-entry.ts";
import { soleRouting } from "./routing.ts";
import type { EndpointSpec } from "./spec.ts";

/** Entries in the host's namespace: gateway addresses, then routes. A segment has one route for all its containers. */
export function hostEntries(
  spec: Pick<EndpointSpec, "hostIfname" | "addresses" | "handover" | "segment" | "nextHops">,
): TableEntry[] {
  const link = spec.hostIfname;
  if (spec.segment) {
    const { name } = spec.segment.bridge;
    const gateways = spec.handover?.gateways ?? [...new Set(spec.addresses.map(familyOf))].map(gatewayOf);
    return gateways.map((ip) => gatewayAddress(name, ip));
  }
  return [
    ...gatewaysOf(spec).map((ip): TableEntry => gatewayAddress(link, ip)),
    ...spec.addresses.map((ip) => routeTo(ip, link, spec.nextHops?.[familyOf(ip)])),
  ];
}

/** Entries in the container's namespace, in the order in which the kernel accepts them. */
export function containerEntries(
  spec: Pick<EndpointSpec, "ifname" | "hostMac" | "addresses" | "routing" | "segment">,
): TableEntry[] {
  const link = spec.ifname;
  const { routes } = spec.routing ?? soleRouting(spec);
  const families = [...new Set(spec.addresses.map(familyOf))];
  return [
    ...spec.addresses.map((ip): TableEntry => {
      return { kind: "address", link, ip, prefix: prefixOf(ip, spec), scope: 0 };
    }),
    ...families.map((family) => neighbour(link, gatewayOf(family), spec.segment?.bridge.mac ?? spec.hostMac)),
    ...routes.map((route): TableEntry => ({ kind: "route", route })),
  ];
}

/** The prefix length of an address on the container's interface. */
export function prefixOf(ip: Ip, { segment }: Pick<EndpointSpec, "segment">): number {
  const pool = segment?.pools.find((cidr) => cidrContains(cidr, ip));
  return pool === undefined ? familyBits(familyOf(ip)) : cidrPrefix(pool);
}

export function hasIpv6(addresses: readonly Ip[]): boolean {
  return addresses.some((ip) => familyOf(ip) === 6);
}

/** Has scope host in IPv4: the kernel must not choose it as the source of the host's packets to the container. */
function gatewayAddress(link: string, ip: Ip): TableEntry {
  return familyOf(ip) === 4
    ? { kind: "address", link, ip, prefix: 32, scope: scopeHost }
    : { kind: "address", link, ip, prefix: 64, scope: scopeLink };
}

function gatewaysOf({ addresses, handover }: Pick<EndpointSpec, "addresses" | "handover">): readonly Ip[] {
  if (handover) return handover.gateways;
  return hasIpv6(addresses) ? [gateway6] : [];
}

function routeTo(ip: Ip, link: string, via: Ip | undefined): TableEntry {
  const route = {
    type: "unicast",
    table: mainTable,
    to: hostCidr(ip),
    link,
    protocol: routeProtocol,
  } as const;
  return {
    kind: "route",
    route: via ? { ...route, via, ...(familyOf(via) === 4 && { onlink: true }) } : route,
  };
}

function neighbour(link: string, ip: Ip, mac: Mac): TableEntry {
  return { kind: "neighbour", neighbour: { link, ip, mac, permanent: true } };
}
