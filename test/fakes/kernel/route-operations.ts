/**
 * Routes, rules and look-ups of the fake. It accepts a route only when Linux would: the link exists and is up,
 * the next hop is reachable without a further hop (or has `onlink`), and the source address belongs to this
 * host. Messages are those of net/ipv4/fib_semantics.c and net/ipv6/route.c.
 */
import {
  cidrContains,
  cidrFamily,
  cidrPrefix,
  familyOf,
  type Ip,
  isLinkLocal,
} from "../../../base/addr/index.ts";
import type { FabricError } from "../../../base/errors/index.ts";
import { normalRoute } from "../../../kernel/entries.ts";
import type { Route, RoutePath, Rule } from "../../../kernel/index.ts";
import type { KernelOperation, LinkRef, RouteSpec } from "../../../kernel/operation.ts";
import { refusal } from "../../../kernel/refusal.ts";
import { routeKey, ruleKey } from "./entry-keys.ts";
import type { MemoryNamespace } from "./namespace.ts";
import { findLink, refuse, seekLink } from "./refuse.ts";

type RouteOperation = Extract<KernelOperation, { readonly op: "route.put" | "route.delete" }>;
type RuleOperation = Extract<KernelOperation, { readonly op: "rule.put" | "rule.delete" }>;

export function putRoute(ns: MemoryNamespace, op: RouteOperation): void {
  const { link: ref, ...spec } = op.route;
  const isForwarding = spec.type === "unicast" || spec.type === "local";
  const entry = isForwarding ? { ...spec, linkIndex: outLink(ns, op, ref) } : spec;
  if (spec.source !== undefined && !isOwn(ns, spec.source)) {
    throw refuse(
      op,
      "EINVAL",
      familyOf(spec.source) === 4 ? "Invalid prefsrc address" : "Invalid source address",
    );
  }
  const route: Route = normalRoute(entry);
  ns.routes.set(routeKey(route), route);
  ns.changedEntry("route", { kind: "route", route, gone: false });
}

/** The outgoing link of a route. @throws the error that Linux would return */
function outLink(ns: MemoryNamespace, op: RouteOperation, ref: LinkRef | undefined): number {
  const { via, to, onlink } = op.route;
  const link = ref === undefined ? undefined : findLink(ns, ref, op);
  if (link && !link.up) checkDownLink(op);
  if (via === undefined || onlink) {
    if (!link && onlink) throw refuse(op, "ENODEV", "Nexthop device required for onlink");
    if (via !== undefined && link) checkOnlink(ns, op, via, link.index);
    if (!link) throw refuse(op, "ENODEV");
    return link.index;
  }
  if (familyOf(via) === 6 && isLinkLocal(via)) {
    if (!link) throw refuse(op, "EINVAL", "Egress device not specified");
    return link.index;
  }
  const hop = lookUp(ns, via, link?.index);
  const isDirect = hop?.type === "unicast" && hop.via === undefined;
  if (!isDirect || hop.linkIndex === undefined) throw unreachableHop(op, cidrFamily(to), hop);
  return hop.linkIndex;
}

/** Models the order of IPv4's checks: it resolves the next hop first, and finds none behind a link that is down. */
function checkDownLink(op: RouteOperation): void {
  const { to, via, onlink } = op.route;
  if (cidrFamily(to) === 6 || onlink) throw refuse(op, "ENETDOWN", "Nexthop device is not up");
  if (via === undefined) throw refuse(op, "ENETDOWN", "Device for nexthop is not up");
}

/** `onlink` skips the check that a next hop is reachable, not the other checks of Linux. */
function checkOnlink(ns: MemoryNamespace, op: RouteOperation, via: Ip, linkIndex: number): void {
  const hop = lookUp(ns, via);
  if (familyOf(via) === 4) {
    if (hop?.type === "local") throw refuse(op, "EINVAL", "Nexthop has invalid gateway");
    return;
  }
  const isElsewhere = hop?.type === "local" || (hop?.type === "unicast" && hop.linkIndex !== linkIndex);
  if (hop && isElsewhere && cidrPrefix(hop.to) > 0)
    throw refuse(op, "EINVAL", "Nexthop has invalid gateway or device mismatch");
}

function unreachableHop(op: RouteOperation, family: 4 | 6, hop: Route | undefined): FabricError {
  if (family === 6 || familyOf(op.route.via as Ip) === 6) return refuse(op, "EHOSTUNREACH");
  return refuse(op, hop?.type === "local" ? "EINVAL" : "ENETUNREACH", "Nexthop has invalid gateway");
}

function isOwn(ns: MemoryNamespace, ip: Ip): boolean {
  return ns.addresses.values().some((address) => address.ip === ip);
}

export function deleteRoute(ns: MemoryNamespace, op: RouteOperation): void {
  const key = matchingKey(ns, op.route);
  const route = key === undefined ? undefined : ns.routes.get(key);
  if (key === undefined || !route) return;
  ns.routes.delete(key);
  ns.changedEntry("route", { kind: "route", route, gone: true });
}

/** In IPv4 a missing metric matches any; the route with the lowest one is chosen. */
function matchingKey(ns: MemoryNamespace, requested: RouteSpec): string | undefined {
  const exact = routeKey(requested);
  const existing = ns.routes.get(exact);
  if (existing && matches(ns, requested, existing)) return exact;
  if (cidrFamily(requested.to) === 6 || requested.metric) return undefined;
  const [lowest] = [...ns.routes.values()]
    .filter(({ to, table }) => to === requested.to && table === requested.table)
    .filter((entry) => matches(ns, requested, entry))
    .sort((a, b) => (a.metric ?? 0) - (b.metric ?? 0));
  return lowest && routeKey(lowest);
}

function matches(ns: MemoryNamespace, requested: RouteSpec, existing: Route): boolean {
  if (!matchesType(requested, existing) || requested.protocol !== existing.protocol) return false;
  if (requested.via !== undefined && requested.via !== existing.via) return false;
  if (requested.link === undefined) return true;
  const link = seekLink(ns, requested.link);
  return link !== undefined && link.index === existing.linkIndex;
}

/** IPv6 compares only whether a route rejects packets, and without a link not even that. */
function matchesType(requested: RouteSpec, existing: Route): boolean {
  const isReject = ({ type }: RouteSpec) => type === "unreachable" || type === "blackhole";
  if (cidrFamily(requested.to) === 4) return requested.type === existing.type;
  return isReject(requested) ? isReject(existing) : true;
}

/** Returns the most specific route, in the order of the policy rules; with `linkIndex` only routes over that link. */
export function lookUp(ns: MemoryNamespace, ip: Ip, linkIndex?: number): Route | undefined {
  const family = familyOf(ip);
  const rules = [...ns.rules.values()].filter((rule) => rule.family === family && isForAll(rule, ip));
  for (const rule of rules.sort((a, b) => a.priority - b.priority)) {
    const found = lookUpInTable(ns, rule.table, ip, linkIndex);
    if (found && cidrPrefix(found.to) > (rule.suppressPrefix ?? -1)) return found;
  }
  return undefined;
}

function isForAll(rule: Rule, ip: Ip): boolean {
  const isMarked = rule.fwmark !== undefined && rule.fwmark !== 0;
  return !isMarked && rule.from === undefined && (rule.to === undefined || cidrContains(rule.to, ip));
}

function lookUpInTable(
  ns: MemoryNamespace,
  table: number,
  ip: Ip,
  linkIndex: number | undefined,
): Route | undefined {
  let best: Route | undefined;
  for (const route of ns.routes.values()) {
    if (route.table !== table || !cidrContains(route.to, ip)) continue;
    if (linkIndex !== undefined && route.linkIndex !== linkIndex) continue;
    if (!best || isBetter(route, best)) best = route;
  }
  return best;
}

function isBetter(route: Route, than: Route): boolean {
  const longer = cidrPrefix(route.to) - cidrPrefix(than.to);
  return longer > 0 || (longer === 0 && (route.metric ?? 0) < (than.metric ?? 0));
}

/** `ip route get`. @throws KERNEL_REFUSED */
export function routePath(ns: MemoryNamespace, ip: Ip): RoutePath {
  const route = lookUp(ns, ip);
  const what = `ip route get ${ip}`;
  if (!route) throw refusal(what, "ENETUNREACH");
  if (route.type === "unreachable") throw refusal(what, "EHOSTUNREACH");
  if (route.type === "blackhole" || route.linkIndex === undefined) throw refusal(what, "EINVAL");
  const linkIndex = route.type === "local" ? loopbackIndex : route.linkIndex;
  const source = route.source ?? sourceOn(ns, linkIndex, familyOf(ip));
  return { linkIndex, ...(route.via ? { via: route.via } : {}), ...(source ? { source } : {}) };
}

const loopbackIndex = 1;

function sourceOn(ns: MemoryNamespace, linkIndex: number, family: 4 | 6): Ip | undefined {
  const isUsable = (address: { readonly ip: Ip }) => familyOf(address.ip) === family;
  const all = [...ns.addresses.values()].filter(isUsable);
  return (
    all.find((address) => address.linkIndex === linkIndex) ?? all.find((address) => address.scope === 0)
  )?.ip;
}

export function putRule(ns: MemoryNamespace, { rule }: RuleOperation): void {
  ns.rules.set(ruleKey(rule), rule);
  ns.changedEntry("rule", { kind: "rule", rule, gone: false });
}

/** Like Linux, treats a missing selector as any, and deletes the first match. */
export function deleteRule(ns: MemoryNamespace, { rule }: RuleOperation): void {
  const matches = (existing: Rule) =>
    rule.family === existing.family &&
    rule.priority === existing.priority &&
    rule.table === existing.table &&
    rule.protocol === existing.protocol &&
    (["from", "to", "inLink", "fwmark", "fwmask", "suppressPrefix"] as const).every(
      (field) => rule[field] === undefined || rule[field] === existing[field],
    );
  const first = ns.rules.values().find(matches);
  if (first && ns.rules.delete(ruleKey(first)))
    ns.changedEntry("rule", { kind: "rule", rule: first, gone: true });
}
