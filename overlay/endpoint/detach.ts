/**
 * Removes a container's interface in two steps, because their costs differ so much.
 *
 * `withdrawEndpoint` deletes the host routes (well below 1 ms). From then on the addresses are unreachable. The
 * anti-spoofing rule requires a route back, so the container can no longer send from them either. It then takes
 * the interface down and renames it, which frees its name, addresses and routes in the container (1 to 2 ms).
 *
 * Deleting the link waits for an RCU grace period under the kernel's single RTNL lock (about 18 ms), so a
 * caller may leave that to `LinkReaper`.
 *
 * Both steps succeed when the namespace, the link or the routes are gone, and never change a link without
 * Heddle's mark.
 */
import { hostCidr } from "../../base/addr/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import { applyAll, type Kernel, type KernelOperation, mainTable } from "../../kernel/index.ts";
import { isHostEnd, peerInterfaceName, routeProtocol } from "../entry/ownership.ts";
import type { DetachTarget } from "./spec.ts";

/**
 * Makes the addresses unreachable, calls `onWithdrawn`, and frees the interface's name in the container.
 * Returns the index of the link that remains to be deleted, if any. Deletes only routes over this link, because
 * another endpoint may already use the address.
 */
export async function withdrawEndpoint(
  kernel: Kernel,
  target: DetachTarget,
  onWithdrawn: () => void = () => undefined,
): Promise<number | undefined> {
  const link = await kernel.link(target.hostIfname);
  if (!link || !isHostEnd(link)) return undefined;
  const withdrawn = target.addresses.map((ip): KernelOperation => {
    const route = { to: hostCidr(ip), type: "unicast", protocol: routeProtocol, table: mainTable } as const;
    return { op: "route.delete", route: { ...route, link: link.index } };
  });
  // The addresses of a port of a bridge have no route of their own.
  if (link.masterIndex !== undefined)
    withdrawn.push({ op: "link.change", link: link.index, change: { up: false } });
  await applyAll(kernel, withdrawn);
  onWithdrawn();
  await stepAside(kernel, link.index, target);
  return link.index;
}

/**
 * Best effort: a missing namespace has nothing to free, and on any other failure the interface is deleted
 * shortly afterwards.
 */
async function stepAside(kernel: Kernel, hostIndex: number, target: DetachTarget): Promise<void> {
  const { netns, ifname, hostIfname, routing } = target;
  if (netns === undefined || ifname === undefined) return;
  const container = await insideOf(kernel, netns);
  if (!container) return;
  try {
    const peer = await container.link(ifname);
    if (peer?.detail.kind === "veth" && peer.detail.peerIndex === hostIndex) {
      const link = peer.index;
      await container.apply([
        { op: "link.change", link, change: { up: false } },
        { op: "link.change", link, change: { name: peerInterfaceName(hostIfname) } },
      ]);
    }
    // Routes on other links and rules are not removed with the interface.
    const { routes = [], rules = [] } = routing ?? {};
    const left = [
      ...rules.map((rule): KernelOperation => ({ op: "rule.delete", rule })),
      ...routes
        .filter(({ link }) => link !== ifname)
        .map((route): KernelOperation => ({ op: "route.delete", route })),
    ];
    if (left.length > 0) await container.apply(left);
  } finally {
    container.close();
  }
}

async function insideOf(kernel: Kernel, netns: string): Promise<Kernel | undefined> {
  try {
    return await kernel.inside(netns);
  } catch (error) {
    if (isFabricError(error)) return undefined;
    throw error;
  }
}
