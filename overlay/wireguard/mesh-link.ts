/**
 * Keeps the node's WireGuard link up, with its key and port. The kernel's WireGuard is always tried first. The plan
 * (plan/) owns the link's routes and settings, and deletes the link when the node no longer needs it.
 */
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import {
  applyAll,
  type Kernel,
  type Link,
  refusedErrno,
  type WireguardDevice,
  type WireguardPeer,
  wireguardDevice,
} from "../../kernel/index.ts";
import { deviceAlias } from "../entry/ownership.ts";

export interface LinkSettings {
  readonly name: string;
  readonly mtu: number;
  readonly privateKey: string;
  readonly port: number;
  readonly allowsWireguardGo: boolean;
}

export interface MeshLink {
  readonly device: WireguardDevice;
  readonly link: Link;
  readonly peers: readonly WireguardPeer[];
}

const alias = deviceAlias("wireguard");

export function deviceOf(link: Link, netns?: string): Promise<WireguardDevice> {
  return wireguardDevice(isTun(link) ? "wireguard-go" : "kernel", link.name, netns);
}

/** @throws OVERLAY_WIREGUARD_PORT_TAKEN, KERNEL_WIREGUARD_MISSING, KERNEL_WIREGUARD_GO_FAILED, KERNEL_REFUSED */
export async function ensureLink(kernel: Kernel, settings: LinkSettings): Promise<MeshLink> {
  const { mtu, privateKey, port } = settings;
  const link = await findOrCreateWireguard(kernel, settings);
  const device = await deviceOf(link);
  try {
    if (!link.up || link.mtu !== mtu || link.alias !== alias)
      await applyAll(kernel, [{ op: "link.change", link: link.index, change: { up: true, mtu, alias } }]);
    const state = await device.read();
    if (state.privateKey !== privateKey) await device.change({ privateKey, peers: [] });
    if (state.port !== port) await device.change({ port, peers: [] });
    return { device, link, peers: state.peers };
  } catch (cause) {
    if (refusedErrno(cause) !== "EADDRINUSE") throw cause;
    throw new FabricError(
      "OVERLAY_WIREGUARD_PORT_TAKEN",
      `listen for WireGuard: another program has UDP port ${port}`,
      { fix: "choose another one with --wireguard-port", cause },
    );
  }
}

/** A new link is down, and has no alias. @throws KERNEL_WIREGUARD_MISSING, KERNEL_WIREGUARD_GO_FAILED, KERNEL_REFUSED */
export async function findOrCreateWireguard(
  kernel: Kernel,
  { name, allowsWireguardGo }: Pick<LinkSettings, "name" | "allowsWireguardGo">,
): Promise<Link> {
  const found = await kernel.link(name);
  if (found && (allowsWireguardGo || !isTun(found))) return found;
  if (found) await applyAll(kernel, [{ op: "link.delete", link: found.index }]);
  try {
    await (await wireguardDevice("kernel", name)).create();
  } catch (error) {
    if (!allowsWireguardGo || !isFabricError(error, "KERNEL_WIREGUARD_MISSING")) throw error;
    await (await wireguardDevice("wireguard-go", name)).create();
  }
  const created = await kernel.link(name);
  if (created) return created;
  throw new FabricError(
    "KERNEL_REFUSED",
    `create link ${name}: it disappeared at once; find the program that deletes it`,
  );
}

function isTun({ detail }: Link): boolean {
  return detail.kind === "other" && detail.type === "tun";
}
