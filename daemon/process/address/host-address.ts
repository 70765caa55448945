/** Opens the owner of this host's address for a process, or for a command that names the address before a process runs. */
import { isLoopback } from "../../../base/addr/index.ts";
import { systemClock } from "../../../base/clock/index.ts";
import { openKernel } from "../../../kernel/index.ts";
import { type HostPort, isWildcard } from "../host-port.ts";
import { hostsOf } from "./fabric-hosts.ts";
import { NodeUnderlay, type NodeUnderlayOptions, type Underlay } from "./underlay.ts";

export type AddressOptions = Pick<NodeUnderlayOptions, "dataDir" | "role" | "advertise"> & {
  /** In the form of `--server`. */
  readonly servers?: readonly string[];
  readonly grpc?: HostPort | undefined;
};

/** Needs no privileges. @throws DAEMON_OPTION_INVALID, ADDR_INVALID_IP */
export async function openHostAddress(
  { grpc, servers = [], ...options }: AddressOptions,
  log: NodeUnderlayOptions["log"],
): Promise<{ readonly underlay: NodeUnderlay; close(): Promise<void> }> {
  const kernel = openKernel({ isReadOnly: true });
  const listensOn = grpc && !isWildcard(grpc) && !isLoopback(grpc.ip) ? grpc.ip : undefined;
  try {
    const underlay = await NodeUnderlay.open({
      ...options,
      servers: hostsOf(servers),
      listensOn,
      kernel,
      clock: systemClock,
      log,
    });
    return { underlay, close: () => underlay.close().then(() => kernel.close()) };
  } catch (error) {
    kernel.close();
    throw error;
  }
}

/** Returns the loopback address if the host has no other. Changes nothing. @throws as `openHostAddress` */
export async function hostAddresses(options: AddressOptions): Promise<Underlay> {
  // Only a watched underlay logs.
  const { underlay, close } = await openHostAddress(options, {
    info: () => undefined,
    warn: () => undefined,
  });
  await close();
  return underlay.addresses;
}
