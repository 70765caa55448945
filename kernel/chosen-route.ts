/** The route lookup for callers to which an unreachable address is no error. */
import type { Ip } from "../base/addr/index.ts";
import { isFabricError } from "../base/errors/index.ts";
import type { Kernel, RoutedPacket, RoutePath } from "./kernel.ts";

/** Returns the route that Linux chooses for the address, or undefined if it has none. */
export async function chosenRoute(
  kernel: Pick<Kernel, "routeTo">,
  ip: Ip,
  packet?: RoutedPacket,
): Promise<RoutePath | undefined> {
  try {
    return await kernel.routeTo(ip, packet);
  } catch (error) {
    if (isFabricError(error, "KERNEL_REFUSED")) return undefined;
    throw error;
  }
}
