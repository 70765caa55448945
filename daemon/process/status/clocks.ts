/**
 * The facts by which servers and nodes compare their clocks.
 *
 * A server tells its agents its time in steps of `clockStepMs`, so its report changes rarely. Both sides also know how far
 * their wall clock was moved while they ran, because the monotonic clock does not follow.
 */
import * as z from "zod";
import type { Clock } from "../../../base/clock/index.ts";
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
