/**
 * The facts by which servers and nodes compare their clocks, and the words for a difference.
 *
 * A server tells its agents its time in steps of `clockStepMs`, so its report changes rarely. Both sides also know how far
 * their wall clock was moved while they ran, because the monotonic clock does not follow.
 */
import * as z from "zod";
import type { Clock } from "../../../base/clock/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import { formatAge } from "../../../base/text/index.ts";
import { observationLimits } from "../limits.ts";

/** Name of the row, and of the share in a node's report. */
export const clockRow = "clock";

/** Name of the row in which a server compares its clock with those of the other servers. */
export const serverClockRow = "server clock";

export const clockReadingShape = z.object({ atMs: z.number(), movedMs: z.number() });
export type ClockReading = z.infer<typeof clockReadingShape>;

export const nodeClockShape = z.object({
  server: z.string(),
  difference: z
    .object({
      /** Positive if the node's clock is ahead. */
      aheadMs: z.number(),
      /** The side whose clock was moved by this difference. */
      moved: z.enum(["node", "server"]).exactOptional(),
      /** By the server's clock. */
      sinceMs: z.number(),
    })
    .exactOptional(),
});

export type NodeClock = z.infer<typeof nodeClockShape>;

/** Returns a function that reads the clock, rounded to `clockStepMs`. `movedMs` counts from this call. */
export function clockReader(clock: Clock): () => ClockReading {
  const { clockStepMs } = observationLimits;
  const rounded = (ms: number) => Math.round(ms / clockStepMs) * clockStepMs || 0;
  const baseMs = clock.wallMs() - clock.monotonicMs();
  return () => ({
    atMs: rounded(clock.wallMs()),
    movedMs: rounded(clock.wallMs() - clock.monotonicMs() - baseMs),
  });
}

export interface ClockVerdict {
  /** The machines in words, such as `node h2` and `server s1`. */
  readonly node: string;
  readonly server: string;
  readonly aheadMs: number;
  readonly wrong: "node" | "server" | undefined;
}

export function clockFinding({ node, server, aheadMs, wrong }: ClockVerdict): Problem {
  const [first, second] = wrong === "server" ? [server, node] : [node, server];
  const isAhead = aheadMs > 0 !== (wrong === "server");
  const gap = `${formatAge(Math.abs(aheadMs))} ${isAhead ? "ahead of" : "behind"}`;
  return {
    code: "clock-differs",
    summary: `the clock of ${first} is ${gap} that of ${second}, so certificates and tokens may be refused`,
    fix: clockFix(wrong && first),
  };
}

/** @param machine undefined if it is not known which of two clocks is wrong */
export function clockFix(machine: string | undefined): string {
  const how = "for example with `timedatectl set-ntp true` there";
  return machine === undefined
    ? `run \`date -u\` on both machines, and set the wrong clock, ${how}`
    : `set the clock of ${machine}, ${how}`;
}
