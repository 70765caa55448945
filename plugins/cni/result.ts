/**
 * The result of ADD in each version of the protocol, and the fields that CHECK reads from `prevResult`. Source:
 * SPEC.md section 5 of 0.4.0, 1.0.0 and 1.1.0.
 */
import * as z from "zod";
import { type Cidr, cidrFamily, cidrPrefix, type Family, familyOf, type Ip } from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { type AttachedEndpoint, type ContainerRouting, mainTable, prefixOf } from "../../overlay/index.ts";
import type { CniConfig } from "./config.ts";
import { type CniVersion, isAtLeast } from "./version.ts";

export interface CniRoute {
  readonly dst: string;
  readonly gw?: string | undefined;
}

/** An IPAM plugin's result for one address. */
export interface DelegatedAddress {
  readonly ip: Ip;
  readonly pool: Cidr;
  readonly gateway?: Ip | undefined;
}

const anywhere: Readonly<Record<Family, string>> = { 4: "0.0.0.0/0", 6: "::/0" };

/** Result of ADD as main plugin. The host end is first, so that `ips` refer to interface 1. */
export function interfaceResult(version: CniVersion, link: AttachedEndpoint, dns: object): object {
  const ips = link.addresses.map((ip) => {
    const gateway = link.gateways.find((each) => familyOf(each) === familyOf(ip));
    return { address: `${ip}/${prefixOf(ip, link)}`, ...(gateway ? { gateway } : {}) };
  });
  if (!isAtLeast(version, "0.3.0")) return { cniVersion: version, ...byFamily(ips, routesOf(link)), dns };
  const mtu = isAtLeast(version, "1.1.0") ? { mtu: link.mtu } : {};
  return {
    cniVersion: version,
    interfaces: [
      { name: link.hostIfname, mac: link.hostMac, ...mtu },
      { name: link.ifname, mac: link.mac, ...mtu, sandbox: link.netns },
    ],
    ips: ips.map((ip) => ({ ...versionField(version, ip), ...ip, interface: 1 })),
    routes: routesOf(link),
    dns,
  };
}

/**
 * Destinations that the container normally reaches over this interface, without the routes that only replace
 * another interface.
 */
function routesOf({ gateways, routing }: AttachedEndpoint): readonly CniRoute[] {
  if (!routing) return gateways.map((gw) => ({ dst: anywhere[familyOf(gw)], gw }));
  const isFirstChoice = ({ to, metric }: ContainerRouting["routes"][number]) =>
    metric === undefined || !Object.values(anywhere).includes(to);
  return routing.routes
    .filter((route) => route.via !== undefined && route.table === mainTable && isFirstChoice(route))
    .map(({ to, via = "" }) => ({ dst: to, gw: via }));
}

interface OldAddress {
  readonly address: string;
  readonly gateway?: Ip;
}

/** Results of 0.1.0 and 0.2.0: one address per family, with its routes. */
function byFamily(ips: readonly OldAddress[], routes: readonly CniRoute[]): object {
  const isOf = (family: Family) => (text: string) => text.includes(":") === (family === 6);
  const entries = ([4, 6] as const).flatMap((family) => {
    const ip = ips.find(({ address }) => isOf(family)(address));
    if (!ip) return [];
    const { address, gateway } = ip;
    const own = routes.filter(({ dst }) => isOf(family)(dst));
    return [[`ip${family}`, { ip: address, ...(gateway ? { gateway } : {}), routes: own }]];
  });
  return Object.fromEntries(entries) as object;
}

/** Result of ADD as delegated IPAM plugin: addresses of their pool, no interfaces. */
export function addressResult(
  version: CniVersion,
  addresses: readonly DelegatedAddress[],
  routes: readonly CniRoute[] | undefined,
  dns: object,
): object {
  const families = [...new Set(addresses.map(({ pool }) => cidrFamily(pool)))];
  const desired = routes ?? families.map((family) => defaultRoute(family, addresses));
  const ips = addresses.map(({ ip, pool, gateway }) => {
    return { address: `${ip}/${cidrPrefix(pool)}`, ...(gateway ? { gateway } : {}) };
  });
  if (!isAtLeast(version, "0.3.0")) return { cniVersion: version, ...byFamily(ips, desired), dns };
  return {
    cniVersion: version,
    ips: ips.map((ip) => ({ ...versionField(version, ip), ...ip })),
    routes: desired,
    dns,
  };
}

/** Default route with an explicit gateway; otherwise Debian's bridge adds a second default route. */
function defaultRoute(family: Family, addresses: readonly DelegatedAddress[]): CniRoute {
  const gw = addresses.find(({ pool, gateway }) => gateway && cidrFamily(pool) === family)?.gateway;
  return { dst: anywhere[family], ...(gw ? { gw } : {}) };
}

/** Versions from 1.0.0 on have no `ips[].version`. */
function versionField(version: CniVersion, { address }: { readonly address: string }): object {
  return isAtLeast(version, "1.0.0") ? {} : { version: address.includes(":") ? "6" : "4" };
}

const previousSchema = z.looseObject({
  interfaces: z.array(z.looseObject({ name: z.string(), sandbox: z.string().optional() })).nullish(),
  ips: z.array(z.looseObject({ address: z.string() })).nullish(),
  routes: z.array(z.looseObject({ dst: z.string() })).nullish(),
});

export type PreviousResult = z.infer<typeof previousSchema>;

/** @throws CNI_CONFIG_INVALID without a readable prevResult */
export function previousResult({ prevResult }: CniConfig): PreviousResult {
  const previous = previousSchema.safeParse(prevResult);
  if (previous.success) return previous.data;
  throw new FabricError(
    "CNI_CONFIG_INVALID",
    `check the container: prevResult is ${prevResult ? "not a CNI result" : "missing"}; pass the result of ADD`,
  );
}

/** Returns the interface without the routes that later plugins removed from the result. */
export function stillRouted(link: AttachedEndpoint, { routes }: PreviousResult): AttachedEndpoint {
  if (!link.routing || !routes) return link;
  const kept = new Set(routes.map(({ dst }) => dst));
  const gone = new Set(routesOf(link).flatMap(({ dst }) => (kept.has(dst) ? [] : [dst])));
  if (gone.size === 0) return link;
  const left = link.routing.routes.filter(({ to, table }) => table !== mainTable || !gone.has(to));
  return { ...link, routing: { ...link.routing, routes: left } };
}

/**
 * Compares `prevResult` with the attached endpoint. Later plugins of the chain may have added to it and changed
 * the MAC.
 * @throws CNI_RESULT_MISMATCH
 */
export function checkPrevious(
  previous: PreviousResult,
  addresses: readonly Ip[],
  link: AttachedEndpoint | undefined,
): void {
  const known = new Set(previous.ips?.map(({ address }) => address.split("/")[0]));
  const missing = addresses.filter((ip) => !known.has(ip)).map(String);
  const isKnown = previous.interfaces?.some(
    ({ name, sandbox }) => name === link?.ifname && (sandbox ?? link.netns) === link.netns,
  );
  if (link && !isKnown) missing.push(`interface ${link.ifname} in ${link.netns}`);
  if (missing.length === 0) return;
  throw new FabricError(
    "CNI_RESULT_MISMATCH",
    `check the container: prevResult lacks the attached ${missing.join(", ")}; recreate the container`,
    { details: { missing } },
  );
}
