/** WireGuard devices. Most nodes have none, so the implementations are loaded on demand. */
import type { WireguardDevice } from "./device.ts";

export * from "./device.ts";

/** Returns the device of that name in `netns`, by default in that of the process. The link need not exist yet. */
export async function wireguardDevice(
  engine: WireguardDevice["engine"],
  name: string,
  netns?: string,
): Promise<WireguardDevice> {
  return engine === "kernel"
    ? new (await import("./kernel-device.ts")).KernelDevice(name, netns)
    : new (await import("./userspace-device.ts")).UserspaceDevice(name);
}

/** Creates no device. @throws KERNEL_REFUSED */
export async function kernelHasWireguard(): Promise<boolean> {
  return (await import("./kernel-device.ts")).hasFamily();
}
