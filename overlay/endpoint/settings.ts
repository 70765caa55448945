/**
 * Settings of an endpoint's links below `/proc/sys/net`. The reconciler maintains those of `hostSettings`; the others
 * only improve efficiency.
 *
 * With Linux's defaults the host would resolve each active container about twice per minute, and each time the
 * neighbour table would notify the reconciler. A container's MAC hardly ever changes, and when it does the
 * container announces it (`arp_notify`, `ndisc_notify`), so long cache times are safe. Source:
 * Documentation/networking/ip-sysctl.rst of the kernel.
 */
import type { Family } from "../../base/addr/index.ts";
import type { KernelOperation, LinkSettingName } from "../../kernel/index.ts";
import { hasIpv6 } from "./entries.ts";
import type { EndpointSpec } from "./spec.ts";

export type DesiredSetting = readonly [setting: LinkSettingName, value: number];

/** Values of rp_filter. */
export const strict = 1;
export const loose = 2;

/** A port of a bridge has no addresses. */
const portSettings: readonly DesiredSetting[] = [["ipv6/disable_ipv6", 1]];

/** An entry stays valid for 0.5 to 1.5 times this long. */
const reachableMs = 3_600_000;
/** An unused entry is removed after this time, once there are more than `gc_thresh1`. */
const staleSeconds = 3600;

/**
 * Returns the settings in the order in which they must be applied. Router advertisements from a container are
 * refused; otherwise it could become the host's IPv6 router. Published ports are also reachable on 127.0.0.1;
 * the `antispoof` chain keeps containers off the host's loopback.
 */
export function hostSettings({
  addresses,
  handover,
  isPublished,
  segment,
}: Pick<EndpointSpec, "addresses" | "handover" | "isPublished" | "segment">): readonly DesiredSetting[] {
  if (segment) return portSettings;
  const ipv6 = hasIpv6(addresses)
    ? ([
        ["ipv6/disable_ipv6", 0],
        ["ipv6/accept_ra", 0],
      ] as const)
    : ([["ipv6/disable_ipv6", 1]] as const);
  return [...ipv6, ...(handover || isPublished ? ([["ipv4/route_localnet", 1]] as const) : [])];
}

/**
 * Settings of a link of a backend. Packets from a remote node's own address arrive on the VXLAN device, but their return
 * path is the underlay. A bridge leads to published ports on 127.0.0.1. A VXLAN device that learns MACs is a port of one.
 */
export function deviceSettings(device: {
  readonly kind: string;
  readonly learning?: boolean;
}): readonly DesiredSetting[] {
  if (device.learning) return portSettings;
  return [
    ["ipv6/disable_ipv6", 0],
    ["ipv4/rp_filter", loose],
    ["ipv6/accept_ra", 0],
    ...(device.kind === "bridge" ? ([["ipv4/route_localnet", 1]] as const) : []),
  ];
}

export function putSetting(link: string, setting: LinkSettingName, value: number): KernelOperation {
  const [family = "", name = ""] = setting.split("/");
  return { op: "sysctl.put", path: [family, "conf", link, name], value: `${value}` };
}

/** On the host end. */
export function slowAgeing(link: string, families: readonly Family[]): KernelOperation[] {
  return families.flatMap((family) => [
    setting([`ipv${family}`, "neigh", link, "base_reachable_time_ms"], reachableMs),
    setting([`ipv${family}`, "neigh", link, "gc_stale_time"], staleSeconds),
  ]);
}

/** In the container. */
export function announcedMac(link: string, families: readonly Family[]): KernelOperation[] {
  return families.map((family) =>
    setting([`ipv${family}`, "conf", link, family === 4 ? "arp_notify" : "ndisc_notify"], 1),
  );
}

export function isNeighbourSetting(path: readonly string[]): boolean {
  return path[1] === "neigh" || path.at(-1) === "arp_notify" || path.at(-1) === "ndisc_notify";
}

function setting(path: readonly string[], value: number): KernelOperation {
  return { op: "sysctl.put", path, value: `${value}` };
}
