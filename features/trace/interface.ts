/** Compares a container's interface with its state after the attachment. */
import { isFabricError } from "../../base/errors/index.ts";
import type { Kernel } from "../../kernel/index.ts";
import { type Reconciler, wireguardPeersLink } from "../../overlay/index.ts";
import type { InterfaceFacts } from "./facts.ts";
import type { FoundInterface } from "./find-container.ts";

export interface InterfaceSources {
  readonly kernel: Pick<Kernel, "inside">;
  readonly reconciler: Pick<Reconciler, "check">;
  readonly peers?: { describe(id: string): InterfaceFacts["peer"] };
}

/** Returns undefined if another plugin created the interface. */
export async function readInterface(
  { kernel, reconciler, peers }: InterfaceSources,
  { link, netns, peerId }: FoundInterface,
): Promise<InterfaceFacts | undefined> {
  const peer = peerId === undefined ? undefined : peers?.describe(peerId);
  if (peer) return { ifname: wireguardPeersLink, isGone: false, missing: [], peer };
  if (!link) return undefined;
  const { ifname } = link;
  const mtu = (netns === undefined ? undefined : await mtuInside(kernel, ifname, netns)) ?? link.mtu;
  try {
    await reconciler.check(link);
    return { ifname, mtu, isGone: false, missing: [], ...(link.handover && { isHostEndOnly: true }) };
  } catch (error) {
    if (isFabricError(error, "KERNEL_NO_NETNS")) return { ifname, isGone: true, missing: [] };
    if (!isFabricError(error, "OVERLAY_ENDPOINT_DRIFT")) throw error;
    return { ifname, mtu, isGone: false, missing: error.details["missing"] as readonly string[] };
  }
}

async function mtuInside(
  kernel: InterfaceSources["kernel"],
  ifname: string,
  netns: string,
): Promise<number | undefined> {
  try {
    const container = await kernel.inside(netns);
    try {
      return (await container.link(ifname))?.mtu;
    } finally {
      container.close();
    }
  } catch (error) {
    if (isFabricError(error)) return undefined;
    throw error;
  }
}
