/**
 * The agent's share of `heddle wait`. The question arrives behind the updates of all views, so the node knows every
 * earlier change by then. DNS answers from those views. It remains to wait for the kernel, for the loops, and for the
 * records that the node publishes in reaction.
 *
 * Each step has to be done once, not all of them at the same moment: on a busy node that moment may never come.
 */
import { type Clock, pause, waitAtMost } from "../../../base/clock/index.ts";
import { messageOf } from "../../../base/errors/index.ts";
import type { ControlClient } from "../../../control/index.ts";
import { barrierLimits, barrierQuestion, pendingWork, pollUntil } from "../../process/barrier.ts";
import type { Log } from "../../process/log.ts";
import type { AgentHooks } from "../agent-part.ts";
import { readMessage } from "../connection/questions.ts";

export interface CatchingUpNode {
  readonly client: Pick<ControlClient, "viewsBehind" | "hasUnsentRegistrations" | "flushRegistrations">;
  readonly clock: Clock;
  readonly log?: Pick<Log, "info">;
  readonly parts: readonly Pick<AgentHooks, "pending">[];
  readonly isServing: () => boolean;
}

interface Step {
  /** What the node waits for while `pending` has not resolved. */
  readonly subject: string;
  readonly pending: NonNullable<AgentHooks["pending"]>;
}

/** @throws CONTROL_PROTOCOL */
export async function answerBarrier(json: string, node: CatchingUpNode): Promise<string> {
  const { waitMs } = readMessage(barrierQuestion, json);
  return JSON.stringify({ pending: await catchUpWithin(waitMs, node) });
}

/** Returns what the node still waits for after `waitMs`, or undefined as soon as it has applied all that it knows. */
export async function catchUpWithin(waitMs: number, node: CatchingUpNode): Promise<string | undefined> {
  const { clock } = node;
  const over = new AbortController();
  let reason: string | undefined;
  const catchUp = async () => {
    for (const { subject, pending } of stepsOf(node)) {
      if (over.signal.aborted) return false;
      reason = subject;
      const isDone = async () => {
        reason = await pending();
        return reason === undefined;
      };
      if (!(await pollUntil(clock, over.signal, isDone))) return false;
    }
    return true;
  };
  // The server repeats its question, at a pace that a failing step can bear.
  const failed = (error: unknown) => {
    reason = `${reason}: ${messageOf(error)}`;
    return pause(clock, waitMs, over.signal);
  };
  const isDone = await waitAtMost(clock, waitMs, catchUp().catch(failed));
  over.abort();
  const [line = ""] = (reason ?? "its agent").split("\n");
  return isDone ? undefined : line.slice(0, barrierLimits.waitReasonCharsMax);
}

function* stepsOf({ client, clock, log, parts, isServing }: CatchingUpNode): Iterable<Step> {
  const until = (subject: string, isDone: () => boolean) => ({
    subject,
    pending: () => (isDone() ? undefined : subject),
  });
  yield until("the start of its agent", isServing);
  // A part may give work to an earlier one, as a new service range needs a route.
  for (let turn = 0; turn < 2; turn++) {
    const isBehind = client.viewsBehind();
    yield until("data from its server", () => !isBehind());
    for (const part of parts)
      if (part.pending) yield { subject: "a change of its kernel", pending: () => part.pending?.() };
    yield { subject: "background work", pending: pendingWork(clock, log) };
  }
  yield {
    subject: "its server to store its registrations",
    async pending() {
      if (client.hasUnsentRegistrations) await client.flushRegistrations();
      return undefined;
    },
  };
}
