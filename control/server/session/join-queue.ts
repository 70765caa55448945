/**
 * Limits concurrent joins and queues the others in order of arrival. Each join writes to the store several times. If
 * all agents joined at once, none would be welcomed before the last one, which is later than their timeout. Agents that
 * left meanwhile are skipped at no cost.
 */
export class JoinQueue {
  readonly #max: number;
  readonly #waiting: (() => void)[] = [];
  #running = 0;

  constructor(max: number) {
    this.#max = max;
  }

  /** Runs `join` when its turn comes, unless the agent is gone by then. @throws what `join` throws */
  async take(isGone: () => boolean, join: () => Promise<void>): Promise<void> {
    if (this.#running >= this.#max) await new Promise<void>((resolve) => this.#waiting.push(resolve));
    else this.#running += 1;
    try {
      if (!isGone()) await join();
    } finally {
      const next = this.#waiting.shift();
      if (next) next();
      else this.#running -= 1;
    }
  }
}
