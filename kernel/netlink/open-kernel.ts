/** Opens the netlink kernel after checking that the process has the required capabilities. */
import { endianness } from "node:os";
import { FabricError } from "../../base/errors/index.ts";
import { checkCapabilities } from "../capabilities.ts";
import type { Kernel } from "../kernel.ts";
import type { NetnsPath } from "../objects.ts";
import { NetlinkKernel, type NetlinkKernelOptions } from "./netlink-kernel.ts";

export interface OpenKernelOptions extends NetlinkKernelOptions {
  /** Default: the namespace of the process. */
  readonly netns?: NetnsPath;
  /** True if the caller only lists and watches, which needs no capability. */
  readonly isReadOnly?: boolean;
}

/** @throws KERNEL_PERMISSION, KERNEL_NO_NETNS, KERNEL_REFUSED */
export function openKernel(options: OpenKernelOptions = {}): Kernel {
  checkPlatform();
  const { netns, isReadOnly, ...rest } = options;
  if (!isReadOnly) checkCapabilities("change network state");
  return new NetlinkKernel(rest, netns);
}

function checkPlatform(): void {
  if (process.platform === "linux" && endianness() === "LE") return;
  throw new FabricError(
    "KERNEL_PERMISSION",
    `open netlink on ${process.platform} (${process.arch}): only Linux on little-endian machines is supported`,
  );
}
