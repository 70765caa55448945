/**
 * Runs steps one after the other and journals them in groups. While one group is being written, the next one is
 * collected, so many containers that start at once share an fsync.
 *
 * Invariants:
 * - No caller gets the effects of a step before its changes are on disk.
 * - After a failed commit, the state is read again from the journal before any other step, because it is
 *   unknown which changes reached the disk.
 * - A renewal of the node lease waits for no commit, and outlasts a failed one.
 */

import { detach } from "../../base/defects/index.ts";
import { FabricError, faultOfMessage, isFabricError, messageOf } from "../../base/errors/index.ts";
import { type Renewal, withRenewal } from "../fence.ts";
import type { JournalChange, LeaseJournal } from "./lease-journal.ts";
import type { NodeEffect, NodeInput } from "./node-messages.ts";
import { type NodeState, restoreState, type StepContext } from "./node-state.ts";
import { step } from "./node-step.ts";

/** Number of changes that closes a group; the last step can at most double it. A store accepts 128 per transaction. */
export const changesPerCommit = 64;
/** Allocations and releases per node that wait for the disk. */
export const waitingStepsMax = 4096;

interface Waiting {
  readonly input: NodeInput;
  readonly resolve: (effects: readonly NodeEffect[]) => void;
  readonly reject: (error: unknown) => void;
}

interface Outcome {
  readonly waiting: Waiting;
  effects: readonly NodeEffect[];
}

export class CommitQueue {
  readonly #journal: LeaseJournal;
  readonly #context: () => StepContext;
  readonly #waiting: Waiting[] = [];
  #state: NodeState;
  /** The latest renewal of the lease in `#state`. */
  #renewal: Renewal | undefined;
  #isCertain = true;
  #running = false;

  private constructor(journal: LeaseJournal, context: () => StepContext, state: NodeState) {
    this.#journal = journal;
    this.#context = context;
    this.#state = state;
  }

  static async open(journal: LeaseJournal, context: () => StepContext): Promise<CommitQueue> {
    return new CommitQueue(journal, context, restoreState(await journal.load(), context()));
  }

  get state(): NodeState {
    return this.#state;
  }

  /** Applies a renewal without the journal. Returns false if it is of another lease. */
  renew(renewal: Renewal): boolean {
    if (!withRenewal(this.#state.nodeLease, renewal)) return false;
    if (!this.#renewal || renewal.atMs > this.#renewal.atMs) this.#renewal = renewal;
    this.#adopt(this.#state);
    return true;
  }

  /** @throws IPAM_UNAVAILABLE when the journal fails, IPAM_LIMIT */
  run(input: NodeInput): Promise<readonly NodeEffect[]> {
    if (this.#waiting.length >= waitingStepsMax) {
      return Promise.reject(
        new FabricError(
          "IPAM_LIMIT",
          `change leases: ${waitingStepsMax} changes wait for the journal; try again`,
          {
            details: { limit: "waitingStepsMax", value: waitingStepsMax },
          },
        ),
      );
    }
    return new Promise((resolve, reject) => {
      this.#waiting.push({ input, resolve, reject });
      detach("write the journal of leases", this.#drain());
    });
  }

  async #drain(): Promise<void> {
    if (this.#running) return;
    this.#running = true;
    while (this.#waiting.length > 0) await this.#runGroup();
    this.#running = false;
  }

  async #runGroup(): Promise<void> {
    const group: Outcome[] = [];
    const changes: JournalChange[] = [];
    try {
      if (!this.#isCertain) this.#adopt(await this.#reload());
      let state = this.#state;
      while (changes.length < changesPerCommit) {
        const waiting = this.#waiting.shift();
        if (!waiting) break;
        const outcome: Outcome = { waiting, effects: [] };
        group.push(outcome);
        const result = step(state, waiting.input, this.#context());
        state = result.state;
        outcome.effects = result.effects;
        changes.push(...result.changes);
      }
      if (changes.length > 0) await this.#commit(changes);
      this.#adopt(state);
      for (const { waiting, effects } of group) waiting.resolve(effects);
    } catch (error) {
      // If the group is empty, the state could not be loaded. No step can run then, so all queued steps fail.
      const failed = group.length > 0 ? group.map(({ waiting }) => waiting) : this.#waiting.splice(0);
      for (const { reject } of failed) reject(error);
    }
  }

  #adopt(state: NodeState): void {
    const nodeLease = this.#renewal && withRenewal(state.nodeLease, this.#renewal);
    if (!nodeLease) this.#renewal = undefined;
    this.#state = nodeLease ? { ...state, nodeLease } : state;
  }

  async #commit(changes: readonly JournalChange[]): Promise<void> {
    this.#isCertain = false;
    try {
      await this.#journal.commit(changes);
    } catch (cause) {
      throw journalFailed("write", cause);
    }
    this.#isCertain = true;
  }

  async #reload(): Promise<NodeState> {
    try {
      const state = restoreState(await this.#journal.load(), this.#context());
      this.#isCertain = true;
      return state;
    } catch (cause) {
      throw journalFailed("read", cause);
    }
  }
}

function journalFailed(verb: string, cause: unknown): FabricError {
  const { summary, fix = "check the disk of the agent's data directory" } = faultOfMessage(
    isFabricError(cause) ? cause : { message: messageOf(cause) },
  );
  const message = `${verb} the journal of leases: no address was assigned (${summary})`;
  return new FabricError("IPAM_UNAVAILABLE", message, { fix, cause });
}
