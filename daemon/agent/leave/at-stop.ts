/**
 * Lets an ephemeral node leave when its agent stops for good. A restart of the agent or a reboot must not cost the node its
 * containers' addresses or its membership, since its token may have ended meanwhile.
 *
 * systemd tells these cases apart. Without it, the node leaves only if no container is attached. A node that stays is
 * forgotten when its lease ends.
 */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { type Clock, waitAtMost } from "../../../base/clock/index.ts";
import type { Log } from "../../process/log.ts";

/** Together well below the 8 s that a stop may take. */
const systemdWaitMs = 1000;
const leaveWaitMs = 5000;

export interface StopOptions {
  readonly leave: (request: { readonly force: boolean }) => Promise<unknown>;
  /** The jobs that systemd has queued, as `systemctl list-jobs` prints them; undefined if the agent is not its service. */
  readonly jobs: string | undefined;
  readonly clock: Clock;
  readonly log: Pick<Log, "info">;
}

/** Never rejects. */
export async function leaveAtStop({ leave, jobs, clock, log }: StopOptions): Promise<void> {
  const isPoweringOff = /\s(?:poweroff|halt)\.target\s+start\s/.test(jobs ?? "");
  if (jobs !== undefined && !isPoweringOff) return;
  const leaving = leave({ force: isPoweringOff }).catch((error: unknown) =>
    log.info({ error }, "the ephemeral node stays in the fabric until its lease ends"),
  );
  await waitAtMost(clock, leaveWaitMs, leaving);
}

/** Returns no jobs if systemd does not answer. */
export async function jobsOfSystemd(): Promise<string | undefined> {
  if (!process.env["NOTIFY_SOCKET"]) return undefined;
  const listing = promisify(execFile)("systemctl", ["list-jobs", "--no-legend", "--full"], {
    timeout: systemdWaitMs,
  });
  return listing.then(
    ({ stdout }) => stdout,
    () => "",
  );
}
