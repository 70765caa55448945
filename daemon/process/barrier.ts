/** Code that servers and agents share for `heddle wait` (docs/internals/invariants.md#barrier). */
import * as z from "zod";
import { type Clock, dueWork, pause } from "../../base/clock/index.ts";
import type { Log } from "./log.ts";

export const barrierLimits = {
  /** Calls of `heddle wait` that one server leads at the same time. */
  barriersMax: 64,
  /** Time after which an agent first reports what it waits for. It doubles with each further question. */
  agentWaitMinMs: 250,
  /** Maximum of that time. */
  agentWaitMaxMs: 8000,
  /** Nodes that a server asks, or reports to another server, in one step. */
  barrierBatchMax: 512,
  /** Maximum length of the text that says what a node waits for. */
  waitReasonCharsMax: 200,
} as const;

const pauseMinMs = 2;
const pauseMaxMs = 100;

/** The agent answers when it has applied all that it knows, or after `waitMs`. */
export const barrierQuestion = z.object({
  kind: z.literal("barrier"),
  waitMs: z.number().min(0).max(barrierLimits.agentWaitMaxMs),
});

/** Without `pending`, the node has applied everything. */
export const barrierAnswer = z.object({ pending: z.string().optional() });

/**
 * Returns a function that names a loop which still owes a pass to a request before this call. The text completes
 * "waits for …". A slow loop is logged instead, because one system that hangs must not stop every deployment.
 */
export function pendingWork(clock: Clock, log?: Pick<Log, "info">): () => string | undefined {
  let open = dueWork(clock);
  return () => {
    open = open.filter(({ action, state }) => {
      const current = state();
      if (current === "slow") log?.info({ action }, "the barrier does not wait for slow background work");
      return current === "due";
    });
    return open[0] && `background work: ${open[0].action}`;
  };
}

/** Waits up to `waitMs` for the `pendingWork`, and returns what is left of it. */
export async function workAfter(
  clock: Clock,
  waitMs: number,
  signal: AbortSignal,
  log?: Pick<Log, "info">,
): Promise<string | undefined> {
  const work = pendingWork(clock, log);
  const endMs = clock.monotonicMs() + waitMs;
  await pollUntil(clock, signal, () => work() === undefined || clock.monotonicMs() >= endMs);
  return work();
}

/**
 * Calls `isDone` until it returns true, and returns false if the signal aborts first. The pauses grow with the time
 * waited, so they add a tenth to it at most.
 */
export async function pollUntil(
  clock: Clock,
  signal: AbortSignal,
  isDone: () => boolean | Promise<boolean>,
): Promise<boolean> {
  const startMs = clock.monotonicMs();
  while (!signal.aborted) {
    if (await isDone()) return true;
    const pauseMs = Math.min(pauseMaxMs, pauseMinMs + (clock.monotonicMs() - startMs) / 10);
    await pause(clock, pauseMs, signal);
  }
  return false;
}
