/**
 * Forwarding that Heddle has turned on without its mark (forwarding.ts), as releases before 0.8.0 did. Another program
 * may have come to rely on it, and nothing shows that. So the agent leaves it until the next boot, and the doctor names it.
 */
import { cidrPrefix, type Family, familyOf, type Ip } from "../../base/addr/index.ts";
import { hostPrefix, isOurs } from "../entry/ownership.ts";
import type { NodeObserved } from "../observed/observed.ts";

export interface UnmarkedForwarding {
  readonly family: Family;
  /** The host's own links with an address of that family, at most `linksMax`. */
  readonly links: readonly {
    readonly name: string;
    readonly ip: Ip;
    /** A bridge for containers or virtual machines, or a VPN. Its program may need forwarding. */
    readonly isGuest: boolean;
  }[];
}

const linksMax = 64;
const guestKinds = ["bridge", "tun", "wireguard", "xfrm", "ppp"];

export function describeUnmarked(
  family: Family,
  { links, addresses, hostRouting }: NodeObserved,
): UnmarkedForwarding {
  const routed = links.flatMap((link) => {
    if (isOurs(link) || link.name === "lo" || link.name.startsWith(hostPrefix)) return [];
    const address = addresses.find(
      ({ ip, linkIndex, scope }) => linkIndex === link.index && scope === 0 && familyOf(ip) === family,
    );
    const { name, detail, index } = link;
    const isUplink = hostRouting.routes.some(
      ({ to, linkIndex }) => linkIndex === index && cidrPrefix(to) === 0,
    );
    const isGuest = !isUplink && guestKinds.includes(detail.kind === "other" ? detail.type : detail.kind);
    return address ? { name, ip: address.ip, isGuest } : [];
  });
  return { family, links: routed.slice(0, linksMax) };
}
