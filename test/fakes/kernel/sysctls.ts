/**
 * `/proc/sys/net` of the fake. Every name below the known trees exists and is "0" until it is set. The per-link
 * directories (`ipv4/conf/<link>`) exist only while their link does.
 */

import type { LinkSettingName, LinkSettings } from "../../../kernel/index.ts";
import { refusal } from "../../../kernel/refusal.ts";

/** The part of a namespace that its settings depend on. */
interface SysctlScope {
  readonly sysctls: Map<string, string>;
  readonly links: ReadonlyMap<number, { readonly name: string; readonly index: number }>;
  readonly hasIpv6: boolean;
  linkNamed(name: string): unknown;
  changed(topic: "sysctl"): void;
  changedLink(topic: "sysctl", index: number): void;
}

const trees = new Set(["core", "ipv4", "ipv6", "netfilter", "bridge"]);

/** Settings that, like in Linux, change every link and the default of later ones when written to `all`. */
const reachesAll = new Set(["forwarding", "disable_ipv6"]);
const settingNames: readonly LinkSettingName[] = [
  "ipv4/forwarding",
  "ipv4/rp_filter",
  "ipv4/src_valid_mark",
  "ipv4/route_localnet",
  "ipv6/forwarding",
  "ipv6/accept_ra",
  "ipv6/disable_ipv6",
];

export function readSysctl(ns: SysctlScope, path: readonly string[]): string {
  checkPath(ns, path, "read");
  return settingAt(ns, path);
}

function settingAt(ns: SysctlScope, path: readonly string[]): string {
  const [tree = "", directory, link, name = ""] = path;
  const own = ns.sysctls.get(path.join("/"));
  if (own !== undefined || directory !== "conf" || link === "all" || link === "default") return own ?? "0";
  return ns.sysctls.get(`${tree}/conf/default/${name}`) ?? "0";
}

export function settingsOf(ns: SysctlScope, link: string): LinkSettings {
  const names = ns.hasIpv6 ? settingNames : settingNames.filter((name) => name.startsWith("ipv4/"));
  return Object.fromEntries(
    names.map((setting) => {
      const [tree = "", name = ""] = setting.split("/");
      return [setting, Number(settingAt(ns, [tree, "conf", link, name]))];
    }),
  );
}

export function putSysctl(ns: SysctlScope, path: readonly string[], value: string): void {
  checkPath(ns, path, "write");
  const key = path.join("/");
  if (readSysctl(ns, path) === value) return;
  ns.sysctls.set(key, value);
  const [tree = "", directory, link, name = ""] =
    key === forward4 ? ["ipv4", "conf", "all", "forwarding"] : path;
  if (directory === "conf" && link === "all" && reachesAll.has(name)) {
    for (const each of ns.links.values()) ns.sysctls.delete(`${tree}/conf/${each.name}/${name}`);
    ns.sysctls.set(`${tree}/conf/default/${name}`, value);
  }
  const index = ns.links.values().find((each) => each.name === link)?.index;
  if (directory === "conf") index === undefined ? ns.changed("sysctl") : ns.changedLink("sysctl", index);
}

const forward4 = "ipv4/ip_forward";

function checkPath(ns: SysctlScope, path: readonly string[], action: string): void {
  const [tree = "", directory, link] = path;
  const isPerLink = directory === "conf" || directory === "neigh";
  const isLink =
    link === "all" || link === "default" || (link !== undefined && ns.linkNamed(link) !== undefined);
  const isKnown = trees.has(tree) && (tree !== "ipv6" || ns.hasIpv6);
  if (!isKnown || path.length < 2 || (isPerLink && !isLink))
    throw refusal(`${action} sysctl net/${path.join("/")}`, "ENOENT");
}
