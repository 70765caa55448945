/**
 * Containers have an MTU of at least 1280 (RFC 8200 section 5), so on a narrower underlay their largest packets leave in two
 * fragments. That is no problem: the path monitor reports lost fragments, and a VPN or a provider may dictate the link's MTU.
 */
import { shownName } from "../../base/text/index.ts";
import { mtuMin, vxlanOverheadBytes } from "../../overlay/index.ts";
import type { HostView } from "./host-view.ts";
import type { HostUses } from "./uses.ts";

export function fragmentNotes(host: HostView, { underlay, peers }: HostUses): string[] {
  if (peers.length === 0) return [];
  const needed = mtuMin + vxlanOverheadBytes(underlay);
  const links = new Set(host.addresses().flatMap(({ ip, link }) => (underlay.includes(ip) ? link : [])));
  return [...links].flatMap((link) => {
    const mtu = Number(host.read(`/sys/class/net/${link}/mtu`));
    return mtu < needed
      ? `${shownName(link)} has an MTU of ${mtu}, so the largest packets of containers leave in two fragments, which costs throughput; VXLAN needs ${needed} to avoid that`
      : [];
  });
}
