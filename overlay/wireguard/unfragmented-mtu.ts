/**
 * Keeps the search for the MTU (mtu-search.ts) from taking fragments for success. An outer packet is split in two places:
 *
 * - By a router, because the kernel's WireGuard never forbids it. nft/wireguard.ts does so for padded probes, which it knows
 *   by `paddedProbeEcn`. Such a probe is then lost, and the router may tell this host its MTU.
 * - By this host, once it knows that MTU. Both engines do that, so the search stays below `unfragmentedMtu`.
 *
 * Packets of up to `mtuMin` may still pass as fragments, because no container has a smaller MTU.
 */
import { familyOf, type Ip } from "../../base/addr/index.ts";
import { chosenRoute, type Kernel } from "../../kernel/index.ts";
import { mtuMin } from "../underlay.ts";
import { wireguardOverheadBytes } from "./link.ts";

/** ECT(1). The ECN field is all that the kernel's WireGuard copies to the outer packet, and little else uses this value. */
export const paddedProbeEcn = 1;
export const outerHeaderBytes = { 4: 60, 6: wireguardOverheadBytes } as const;
/** WireGuard pads each packet to a multiple of this, but not beyond the MTU of its link. */
const paddingBytes = 16;

/** Returns the largest packet that this host sends to the endpoint in one piece; infinite if all do. @throws KERNEL_REFUSED */
export async function unfragmentedMtu(
  kernel: Pick<Kernel, "routeTo" | "link">,
  endpoint: Ip,
  linkMtu: number,
): Promise<number> {
  const route = await chosenRoute(kernel, endpoint);
  const pathMtu = route && (route.mtu ?? (await kernel.link(route.linkIndex))?.mtu);
  const room = (pathMtu ?? Number.POSITIVE_INFINITY) - outerHeaderBytes[familyOf(endpoint)];
  return room >= linkMtu ? Number.POSITIVE_INFINITY : Math.max(mtuMin, room - (room % paddingBytes));
}
