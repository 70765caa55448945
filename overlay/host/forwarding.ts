/**
 * IP forwarding. Containers need it, but Linux turns it on for all links at once, so the host would also route between
 * its own networks. Heddle therefore marks the setting: it writes 72, which Linux treats like 1.
 *
 * - While the value is 72, only Heddle has asked for forwarding, and nft/transit.ts refuses all other packets.
 * - Docker, libvirt, a VPN and the operator write 1, which Heddle never replaces. The host's firewall then decides.
 * - Docker drops forwarded packets by default only if it finds another value than 1, so it acts as without Heddle.
 *
 * Linux copies the value to every link. For IPv4, that of the incoming link decides; for IPv6, that of the host.
 * Sources: devinet_sysctl_forward() and addrconf_fixup_forwarding() of Linux; moby/libnetwork#1526.
 */
import { cidrFamily, type Family } from "../../base/addr/index.ts";
import type { KernelOperation, Link } from "../../kernel/index.ts";
import type { NodeDesired } from "../desired.ts";
import { putSetting } from "../endpoint/settings.ts";
import { isOurs, ownForwarding } from "../entry/ownership.ts";
import type { NodeObserved } from "../observed/observed.ts";

export type ObservedSettings = Pick<NodeObserved, "links" | "sysctls">;
export type SettingPut = Extract<KernelOperation, { op: "sysctl.put" }>;

/** The program that has turned forwarding on. */
export type Forwarder = "nobody" | "heddle" | "others";

export const families = [4, 6] as const;
export const forwardingKeys = { 4: "ipv4/ip_forward", 6: "ipv6/conf/all/forwarding" } as const;

export function forwardedFamilies({ networks }: Pick<NodeDesired, "networks">): readonly Family[] {
  return networks.some(({ pools }) => pools.some((pool) => cidrFamily(pool) === 6)) ? families : [4];
}

/** Returns undefined if the kernel lacks the family. */
export function hostForwarder(family: Family, sysctls: NodeObserved["sysctls"]): Forwarder | undefined {
  return forwarderOf(sysctls.get(forwardingKeys[family]));
}

export function linkForwarder(family: Family, link: Link): Forwarder | undefined {
  return forwarderOf(link.settings?.[`ipv${family}/forwarding`]);
}

function forwarderOf(value: string | number | undefined): Forwarder | undefined {
  if (value === undefined) return undefined;
  return Number(value) === 0 ? "nobody" : Number(value) === ownForwarding ? "heddle" : "others";
}

/** @param carrying the links on which packets of the fabric arrive */
export function planForwarding(
  family: Family,
  carrying: readonly Link[],
  { links, sysctls }: ObservedSettings,
): KernelOperation[] {
  if (hostForwarder(family, sysctls) !== "nobody")
    return carrying
      .filter((link) => linkForwarder(family, link) === "nobody")
      .map(({ name }) => putSetting(name, `ipv${family}/forwarding`, ownForwarding));
  // For IPv6, Linux reports only a change between off and on. Loopback stays off, so that a later 1 causes such a change.
  const tripwire = family === 6 ? [putSetting("lo", "ipv6/forwarding", 0)] : [];
  return [...switchForwarding(family, ownForwarding, links), ...tripwire];
}

/** Changes the host's setting. Links on which another program has turned forwarding on keep it. */
export function switchForwarding(family: Family, value: number, links: readonly Link[]): KernelOperation[] {
  return [
    { op: "sysctl.put", path: forwardingKeys[family].split("/"), value: `${value}` },
    ...links
      .filter((link) => !isOurs(link) && linkForwarder(family, link) === "others")
      .map(({ name }) => putSetting(name, `ipv${family}/forwarding`, 1)),
  ];
}

export function changesForwarding(operation: KernelOperation): operation is SettingPut {
  return operation.op === "sysctl.put" && /^(?:ip_forward|forwarding)$/.test(operation.path.at(-1) ?? "");
}

/** Returns the family of a setting's key. */
export function familyOfKey(key: string): Family {
  return key.startsWith("ipv6") ? 6 : 4;
}
