/** The address that an agent on this host would advertise, for commands that name it before an agent runs. */
import type { Ip } from "../../../base/addr/index.ts";
import { systemClock } from "../../../base/clock/index.ts";
import { openKernel } from "../../../kernel/index.ts";
import { NodeUnderlay } from "./underlay.ts";

/** Returns the loopback address if the host has no other. @throws DAEMON_OPTION_INVALID, ADDR_INVALID_IP */
export async function hostAddress(advertise: string | undefined): Promise<Ip> {
  const kernel = openKernel();
  try {
    const underlay = await NodeUnderlay.open({
      kernel,
      clock: systemClock,
      // Only a watched underlay logs.
      log: { info: () => undefined, warn: () => undefined },
      ...(advertise !== undefined && { advertise }),
    });
    return underlay.addresses[0];
  } finally {
    kernel.close();
  }
}
