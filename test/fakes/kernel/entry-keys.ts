/** The identity of kernel entries: Linux holds at most one entry per key, and a `put` replaces it. */
import { defaultMetric, isFloodMac } from "../../../kernel/entries.ts";
import type { Address, FdbEntry, Neighbour, Route, Rule } from "../../../kernel/index.ts";

/** rtm_protocol of routes and rules created by the kernel itself. */
export const kernelProtocol = 2;

export function routeKey(route: Pick<Route, "to" | "table" | "metric">): string {
  return `${route.table} ${route.to} ${route.metric ?? defaultMetric(route.to)}`;
}

export function addressKey(address: Pick<Address, "linkIndex" | "ip" | "prefix">): string {
  return `${address.linkIndex} ${address.ip}/${address.prefix}`;
}

export function neighbourKey(entry: Pick<Neighbour, "linkIndex" | "ip" | "proxy">): string {
  return `${entry.linkIndex} ${entry.ip}${entry.proxy ? " proxy" : ""}`;
}

export function fdbKey(entry: Pick<FdbEntry, "linkIndex" | "mac" | "destination">): string {
  return `${entry.linkIndex} ${entry.mac}${isFloodMac(entry.mac) ? ` ${entry.destination ?? ""}` : ""}`;
}

/** Rules have no separate key: all of their fields identify them. */
export function ruleKey(rule: Rule): string {
  const { family, priority, from = "", to = "", fwmark = 0, fwmask = 0xffffffff, table, protocol } = rule;
  const suppressed = rule.suppressPrefix ?? "";
  return `${family} ${priority} ${from} ${to} ${fwmark}/${fwmask} ${table} ${protocol} ${suppressed} ${rule.inLink ?? ""}`;
}
