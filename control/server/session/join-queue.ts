/**
 * Limits concurrent joins and queues the others in order of arrival. Each join writes to the store several times. If
 * all agents joined at once, none would be welcomed before the last one, which is later than their timeout. Agents that
 * left meanwhile are skipped at no cost.
 */
import { Slots } from "../../../base/queue/index.ts";

export class JoinQueue extends Slots {
  /** Runs `join` when its turn comes, unless the agent is gone by then. @throws what `join` throws */
  take(isGone: () => boolean, join: () => Promise<void>): Promise<void> {
    return this.run(() => (isGone() ? Promise.resolve() : join()));
  }
}
