/**
 * The settings that the fabric relies on. Other programs change them at any time (a udev rule applies sysctl.d
 * to each new link, and network managers set their own values), so each pass compares them all. Those of links
 * come with the dump of links and cost nothing.
 *
 * - Forwarding, for the host and for each link that carries packets of the fabric: see forwarding.ts.
 * - `accept_ra` 2 where it is 1. With forwarding on, Linux ignores router advertisements on every link with 1:
 *   it drops the default routes learned from them and learns no new ones. This applies only if Heddle enabled
 *   forwarding; a host that already forwarded has the routes it needs.
 * - IPv6 `forwarding` 0 on the uplinks, while only Heddle forwards. The host's setting alone decides whether packets pass. That
 *   of a link makes the host a router there, which takes the first address of each prefix as its anycast address (RFC 4291
 *   section 2.6.1), and answers its neighbours for it. The real router may have that address.
 * - Loose `rp_filter` on links on which the fabric's packets arrive. Strict filtering drops packets whose
 *   return path is another link, for example between a host's own address and a remote container. Linux uses
 *   the larger value of `all` and the link, and 2 is loose.
 * - IPv6 enabled on the links that Heddle creates, even where it is disabled by default.
 *
 * Source: networking/ip-sysctl.rst in the kernel's documentation.
 */
import { cidrOverlaps, cidrPrefix } from "../../base/addr/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import type { Kernel, KernelOperation, Link, LinkSettingName } from "../../kernel/index.ts";
import type { NodeDesired } from "../desired.ts";
import {
  type DesiredSetting,
  deviceSettings,
  hostSettings,
  loose,
  putSetting,
  strict,
} from "../endpoint/settings.ts";
import { flushGuard, isDevice, isOurs } from "../entry/ownership.ts";
import type { EntryTable } from "../entry/table-entry.ts";
import type { NodeObserved } from "../observed/observed.ts";
import { underlayLinks } from "../underlay.ts";
import {
  forwardedFamilies,
  forwardingKeys,
  hostForwarder,
  linkForwarder,
  planForwarding,
} from "./forwarding.ts";
import { ipv6Uplinks } from "./own-source.ts";

type Path = readonly string[];

const forward4: Path = forwardingKeys[4].split("/");
const forward6: Path = forwardingKeys[6].split("/");
const rpFilterOfAll: Path = ["ipv4", "conf", "all", "rp_filter"];
/** Linux resets it whenever `ip_forward` changes. */
const redirects: Path = ["ipv4", "conf", "all", "accept_redirects"];

function sysctlKey(path: Path): string {
  return path.join("/");
}

/** Reads the settings that belong to no link; those that this kernel lacks are absent. */
export async function observeSysctls(kernel: Kernel): Promise<ReadonlyMap<string, string>> {
  const paths = [forward4, forward6, rpFilterOfAll, redirects];
  const values = await Promise.all(paths.map(async (path) => [sysctlKey(path), await read(kernel, path)]));
  return new Map(values.flatMap(([key, value]) => (key && value !== undefined ? [[key, value]] : [])));
}

export function planSysctls(
  desired: NodeDesired,
  observed: NodeObserved,
  entries: EntryTable = new Map(),
): KernelOperation[] {
  const { sysctls } = observed;
  const at = (path: Path) => sysctls.get(sysctlKey(path));
  const forwarded = forwardedFamilies(desired);
  const isStrict = (link: Link) =>
    Math.max(Number(at(rpFilterOfAll) ?? 0), link.settings?.["ipv4/rp_filter"] ?? 0) === strict;
  const links = new Map(observed.links.map((link) => [link.name, link]));
  const operations: KernelOperation[] = [];
  const desire = (link: Link | undefined, settings: readonly DesiredSetting[]) => {
    for (const [setting, value] of settings) {
      const now = link?.settings?.[setting];
      if (link && now !== undefined && now !== value) operations.push(putSetting(link.name, setting, value));
    }
  };

  const ofHost = carryingLinks(desired, observed);
  const devices = observed.links.filter(isDevice);
  for (const link of new Set([...ofHost, ...divertedLinks(desired, observed)].filter(isStrict)))
    desire(link, [["ipv4/rp_filter", loose]]);
  for (const device of devices) desire(device, deviceSettings(device.detail));
  for (const endpoint of desired.endpoints) desire(links.get(endpoint.hostIfname), hostSettings(endpoint));
  // Without the mark, rp_filter would meet the rule of plan/flush-guard.ts, and drop a packet before nftables has recorded it.
  for (const entry of entries.values())
    if (entry.kind === "rule" && entry.rule.priority === flushGuard.priority)
      desire(links.get(entry.rule.inLink ?? ""), [["ipv4/src_valid_mark", 1]]);
  if (
    forwarded.includes(6) &&
    (hostForwarder(6, sysctls) !== "others" || observed.changed.has(forwardingKeys[6]))
  )
    for (const link of advertisedLinks(observed)) desire(link, [["ipv6/accept_ra", 2]]);

  const carrying = [
    ...ofHost,
    ...devices,
    ...desired.endpoints.flatMap(({ hostIfname }) => links.get(hostIfname) ?? []),
  ];
  return [
    ...operations,
    ...planForwarding(4, carrying, observed),
    ...(forwarded.includes(6) ? planIpv6Forwarding(carrying, observed) : []),
  ];
}

function planIpv6Forwarding(carrying: readonly Link[], observed: NodeObserved): KernelOperation[] {
  const forwarder = hostForwarder(6, observed.sysctls);
  const indexes = forwarder === "others" ? [] : ipv6Uplinks(observed);
  const isUplink = ({ index }: Link) => indexes.includes(index);
  // Turning the host's setting on changes every link.
  const getsMark = (link: Link) => linkForwarder(6, link) === (forwarder === "nobody" ? "nobody" : "heddle");
  return [
    ...planForwarding(
      6,
      carrying.filter((link) => !isUplink(link)),
      observed,
    ),
    ...observed.links
      .filter((link) => isUplink(link) && getsMark(link))
      .map(({ name }) => putSetting(name, "ipv6/forwarding", 0)),
  ];
}

/** Links of the host that carry packets of the fabric. */
function carryingLinks(desired: NodeDesired, observed: NodeObserved): Link[] {
  const underlay = new Set(underlayLinks(desired.self, observed).map(({ index }) => index));
  const towards = linksOf(observed.paths);
  return observed.links.filter(
    (link) => link.name !== "lo" && !isOurs(link) && (underlay.has(link.index) || towards.has(link.index)),
  );
}

/** Links by which the host reaches a range of the extension. */
function divertedLinks({ extension }: NodeDesired, { links, hostRouting }: NodeObserved): Link[] {
  const routes = extension?.ranges.flatMap((range) =>
    hostRouting.routes.filter(({ to }) => cidrPrefix(to) > 0 && cidrOverlaps(to, range)),
  );
  return links.filter(({ index }) => routes?.some(({ linkIndex }) => linkIndex === index));
}

const known = new WeakMap<NodeObserved["paths"], ReadonlySet<number>>();

/** Once per set of paths: there may be 10,000. */
function linksOf(paths: NodeObserved["paths"]): ReadonlySet<number> {
  const indexes = known.get(paths) ?? new Set(paths.values().map(({ linkIndex }) => linkIndex));
  known.set(paths, indexes);
  return indexes;
}

/** Links whose routes may come from router advertisements. A port of a bridge has none. */
function advertisedLinks({ links }: NodeObserved): Link[] {
  return links.filter(
    (link) => link.settings?.["ipv6/accept_ra"] === 1 && link.masterIndex === undefined && !isOurs(link),
  );
}

/**
 * The current value of a setting that a purge must restore, preceded by those that Linux changes along with it,
 * because a purge runs in reverse order. Empty for settings of Heddle's own links.
 */
export function valuesBefore(
  path: Path,
  { links, sysctls }: Pick<NodeObserved, "links" | "sysctls">,
): readonly (readonly [key: string, value: string])[] {
  const key = sysctlKey(path);
  const [family = "", directory, name, setting] = path;
  if (key === sysctlKey(forward4) || key === sysctlKey(forward6)) {
    const besides = [
      ...(family === "ipv4" ? [[sysctlKey(redirects), sysctls.get(sysctlKey(redirects))] as const] : []),
      [key, sysctls.get(key)] as const,
    ];
    return besides.flatMap(([each, value]) => (value === undefined ? [] : [[each, value] as const]));
  }
  const link = directory === "conf" ? links.find((each) => each.name === name) : undefined;
  const value =
    link && !isOurs(link) ? link.settings?.[`${family}/${setting}` as LinkSettingName] : undefined;
  return value === undefined ? [] : [[key, `${value}`]];
}

/**
 * True for forwarding itself, for what Linux changes along with it, and for `accept_ra`: with forwarding on and its
 * previous value, the host would lose its IPv6 default route.
 */
export function isOfForwarding(key: string): boolean {
  return (
    key === sysctlKey(forward4) || key === sysctlKey(redirects) || /\/(?:forwarding|accept_ra)$/.test(key)
  );
}

async function read(kernel: Kernel, path: Path): Promise<string | undefined> {
  try {
    return (await kernel.sysctl(path)).trim();
  } catch (error) {
    if (isFabricError(error, "KERNEL_REFUSED")) return undefined;
    throw error;
  }
}
