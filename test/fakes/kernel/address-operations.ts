/**
 * Addresses of the fake, and the routes that Linux creates from them: a local route for the address and a
 * connected route for its prefix, both while the link is up. IPv4 keeps the local route while the link is down.
 * On loopback the whole IPv4 prefix is local.
 */
import { cidrFromIp, familyBits, familyOf, hostCidr } from "../../../base/addr/index.ts";
import { localTable, mainTable, normalRoute, scopeLink } from "../../../kernel/entries.ts";
import type { Address, Route } from "../../../kernel/index.ts";
import type { KernelOperation } from "../../../kernel/operation.ts";
import { addressKey, kernelProtocol, routeKey } from "./entry-keys.ts";
import { dropEntries, type MemoryNamespace } from "./namespace.ts";
import { findLink, refuse, seekLink } from "./refuse.ts";

type AddressOperation = Extract<KernelOperation, { readonly op: "address.put" | "address.delete" }>;

export function putAddress(ns: MemoryNamespace, op: AddressOperation): void {
  const link = findLink(ns, op.link, op);
  if (op.prefix < 0 || op.prefix > familyBits(familyOf(op.ip))) throw refuse(op, "EINVAL");
  const address = {
    linkIndex: link.index,
    ip: op.ip,
    prefix: op.prefix,
    scope: op.scope ?? 0,
    ...(op.isDeprecated && { isDeprecated: op.isDeprecated }),
  };
  ns.addresses.set(addressKey(address), address);
  ns.changedEntry("address", { kind: "address", address, gone: false });
  if (link.up || familyOf(op.ip) === 4) addKernelRoutes(ns, address);
}

export function deleteAddress(ns: MemoryNamespace, op: AddressOperation): void {
  const link = seekLink(ns, op.link);
  if (!link) return;
  const address = { linkIndex: link.index, ip: op.ip, prefix: op.prefix, scope: op.scope ?? 0 };
  if (!ns.addresses.delete(addressKey(address))) return;
  ns.changedEntry("address", { kind: "address", address, gone: true });
  dropRoutesFrom(ns, address);
}

/** Local routes of two addresses never share a key; a connected route does not replace another one. */
export function addKernelRoutes(ns: MemoryNamespace, address: Address): void {
  const { linkIndex, ip, prefix } = address;
  const family = familyOf(ip);
  const made = { linkIndex, protocol: kernelProtocol };
  const source = family === 4 ? { source: ip } : {};
  const local: Route = { to: hostCidr(ip), type: "local", table: localTable, ...made, ...source };
  const entries = [family === 4 ? local : { ...local, metric: 0 }];
  const isLoopback = ns.links.get(linkIndex)?.name === "lo";
  if (isLoopback && family === 4) entries.push({ ...local, to: cidrFromIp(ip, prefix) });
  const isConnected = !isLoopback && (family === 6 || prefix < 32);
  if (ns.links.get(linkIndex)?.up && isConnected) {
    const metric = family === 6 ? { metric: 256 } : {};
    const scope = family === 4 ? { scope: scopeLink } : {};
    const to = cidrFromIp(ip, prefix);
    entries.push({ to, type: "unicast", table: mainTable, ...made, ...source, ...metric, ...scope });
  }
  for (const entry of entries) {
    if (!ns.routes.has(routeKey(entry))) ns.routes.set(routeKey(entry), normalRoute(entry));
    ns.changedEntry("route", { kind: "route", route: normalRoute(entry), gone: false });
  }
}

/**
 * Removes the routes of the address, and routes that have it as preferred source unless another link has the
 * address.
 */
export function dropRoutesFrom(ns: MemoryNamespace, address: Address): void {
  const { linkIndex, ip, prefix } = address;
  const isElsewhere = ns.addresses.values().some((other) => other.ip === ip);
  const connected = cidrFromIp(ip, prefix);
  const brought = (entry: Route) =>
    entry.protocol === kernelProtocol &&
    entry.linkIndex === linkIndex &&
    ((entry.to === hostCidr(ip) && entry.table === localTable) || entry.to === connected);
  for (const route of ns.routes.values().filter(brought))
    ns.changedEntry("route", { kind: "route", route, gone: true });
  dropEntries(ns.routes, (entry) => brought(entry) || (!isElsewhere && entry.source === ip));
}
