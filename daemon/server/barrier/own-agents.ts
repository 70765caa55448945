/**
 * One server's share of a round of the barrier: it brings its views to the round's revision, and then asks each of its
 * agents until that has applied them. Agents that connect meanwhile are asked too, so the round survives a failover.
 *
 * Always holds: an agent has one such question at a time, however many barriers wait. Its other questions keep their room.
 */
import { backoffMs, type Clock, waitAtMost } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import { isFabricError, messageOf } from "../../../base/errors/index.ts";
import { SharedRound } from "../../../store/index.ts";
import { barrierAnswer, barrierLimits, pollUntil } from "../../process/barrier.ts";
import type { ServerHooks } from "../server-part.ts";

export type NodeProgress =
  { readonly kind: "applied" } | { readonly kind: "pending"; readonly reason: string };

/** By the node's name in lower case. */
export type Progress = readonly (readonly [node: string, progress: NodeProgress])[];

type Sessions = NonNullable<ServerHooks["sessions"]>;

interface Asking {
  readonly questions: SharedRound<string>;
  waitMs: number;
  callers: number;
}

const { agentWaitMinMs, agentWaitMaxMs, barrierBatchMax, waitReasonCharsMax } = barrierLimits;
/** A view that is closed meanwhile never reaches the revision, so the wait starts again. */
const viewsRetryMs = 2000;
const askAgainMs = 50;

export const notConnected = "its agent to connect to a server";

export class OwnAgents {
  readonly #sessions: Sessions;
  readonly #clock: Clock;
  readonly #asking = new Map<string, Asking>();

  constructor(sessions: Sessions, clock: Clock) {
    this.#sessions = sessions;
    this.#clock = clock;
  }

  /** Reports each change of a node's progress until the signal aborts. A report that fails is repeated. */
  async follow(
    revision: number,
    signal: AbortSignal,
    report: (progress: Progress) => Promise<void>,
  ): Promise<void> {
    const asked = new Set<string>();
    const unreported = new Map<string, NodeProgress>();
    await pollUntil(this.#clock, signal, () => this.#hasViewsOf(revision));
    await pollUntil(this.#clock, signal, async () => {
      const fresh = [...this.#sessions.connectedNodes()].filter((node) => !asked.has(node));
      for (const node of fresh.slice(0, barrierBatchMax)) {
        asked.add(node);
        unreported.set(node, { kind: "pending", reason: "an answer of its agent" });
        detach(
          "ask a node for its progress",
          this.#askUntilDone(node, signal, (progress) => unreported.set(node, progress)).then(
            (isDone) => isDone || asked.delete(node),
          ),
        );
      }
      while (unreported.size > 0 && !signal.aborted) {
        const batch = [...unreported.entries().take(barrierBatchMax)];
        try {
          await report(batch);
        } catch {
          break;
        }
        for (const [node, progress] of batch) if (unreported.get(node) === progress) unreported.delete(node);
      }
      return false;
    });
  }

  async #hasViewsOf(revision: number): Promise<boolean> {
    const over = new AbortController();
    const caughtUp = this.#sessions.viewsCaughtUp(revision, over.signal).then(
      () => true,
      () => false,
    );
    const isCaughtUp = await waitAtMost(this.#clock, viewsRetryMs, caughtUp);
    over.abort();
    return isCaughtUp === true;
  }

  /** Returns false if the node has left this server, or the signal has aborted. */
  async #askUntilDone(
    node: string,
    signal: AbortSignal,
    note: (progress: NodeProgress) => void,
  ): Promise<boolean> {
    for (let attempt = 0; !signal.aborted; attempt++) {
      try {
        const answer = await this.#ask(node, backoffMs(agentWaitMinMs, agentWaitMaxMs, attempt));
        const { pending } = barrierAnswer.parse(JSON.parse(answer));
        note(pending === undefined ? { kind: "applied" } : pendingFor(pending));
        if (pending === undefined) return true;
      } catch (error) {
        if (isFabricError(error, "CONTROL_NODE_UNREACHED") && error.details["reason"] === "absent") {
          note(pendingFor(notConnected));
          return false;
        }
        note(pendingFor(`an answer of its agent: ${messageOf(error)}`));
      }
      // An agent that answers at once must not keep the server busy.
      await this.#clock.sleep(attempt === 0 ? 0 : askAgainMs);
    }
    return false;
  }

  /** Returns the answer to a question that is sent after this call. */
  async #ask(node: string, waitMs: number): Promise<string> {
    const asking: Asking = this.#asking.get(node) ?? {
      questions: new SharedRound(() =>
        this.#sessions.askNode(
          node,
          JSON.stringify({ kind: "barrier", waitMs: asking.waitMs }),
          "after views",
        ),
      ),
      waitMs,
      callers: 0,
    };
    this.#asking.set(node, asking);
    asking.waitMs = Math.max(asking.waitMs, waitMs);
    asking.callers += 1;
    try {
      return await asking.questions.join();
    } finally {
      asking.callers -= 1;
      if (asking.callers === 0) this.#asking.delete(node);
    }
  }
}

function pendingFor(reason: string): NodeProgress {
  return { kind: "pending", reason: reason.slice(0, waitReasonCharsMax) };
}
