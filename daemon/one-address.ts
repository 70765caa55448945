/** Gives the server and the agent of `heddle up` one owner of the host's address, which outlasts their restarts. */
import { openHostAddress } from "./process/address/host-address.ts";
import { assertOriginalServer } from "./process/machine.ts";
import { startOrUnwind } from "./process/teardown.ts";
import type { UpOptions } from "./up.ts";

/** @throws DAEMON_MACHINE_COPIED, DAEMON_OPTION_INVALID, and errors of `start` */
export function withOneAddress<Running extends { stop(): Promise<void> }>(
  options: UpOptions,
  start: (options: UpOptions) => Promise<Running>,
): Promise<Running> {
  const { dataDir, advertise, grpc, join, log } = options;
  return startOrUnwind(async (teardown) => {
    // The agent may start before the server, which checks this too.
    assertOriginalServer(dataDir);
    const servers = join?.servers ?? [];
    const { underlay, close } = await openHostAddress({ dataDir, advertise, grpc, servers }, log);
    teardown.add("address", close);
    underlay.follow();
    const running = await start({ ...options, underlay });
    teardown.add("server and agent", () => running.stop());
    return { ...running, stop: () => teardown.stop(log) };
  });
}
