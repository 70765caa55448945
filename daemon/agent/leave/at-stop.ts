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

/** For asking systemd and leaving together; well below the 8 s that a stop may take. */
const stopWaitMs = 6000;
/** systemd is at its busiest while the machine powers off. */
const systemdWaitMs = 4000;

export interface StopOptions {
  readonly leave: (request: { readonly force: boolean }) => Promise<unknown>;
  /** Returns the jobs that systemd has queued, as `systemctl list-jobs` prints them; undefined if the agent is not its service. */
  readonly jobs: () => Promise<string | undefined>;
  readonly clock: Clock;
  readonly log: Pick<Log, "info">;
}

/** Never rejects. */
export async function leaveAtStop(options: StopOptions): Promise<void> {
  const leaving = leaveUnlessReturning(options).catch((error: unknown) =>
    options.log.info({ error }, "the ephemeral node stays in the fabric until its lease ends"),
  );
  await waitAtMost(options.clock, stopWaitMs, leaving);
}

async function leaveUnlessReturning({ leave, jobs }: StopOptions): Promise<void> {
  const queued = await jobs();
  const isPoweringOff = /\s(?:poweroff|halt)\.target\s+start\s/.test(queued ?? "");
  if (queued === undefined || isPoweringOff) await leave({ force: isPoweringOff });
}

/** Rejects if systemd does not answer. */
export async function jobsOfSystemd(): Promise<string | undefined> {
  if (!process.env["NOTIFY_SOCKET"]) return undefined;
  const { stdout } = await promisify(execFile)("systemctl", ["list-jobs", "--no-legend", "--full"], {
    timeout: systemdWaitMs,
  });
  return stdout;
}
