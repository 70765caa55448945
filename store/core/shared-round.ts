/**
 * One request to the engine for all concurrent callers: those that arrive during a round share the next one, as in
 * etcd's ReadIndex.
 *
 * Always holds: a result comes from a round that began after its caller asked, so it is as linearizable as a separate
 * request. Only one round is in progress at a time: a single caller waits for one round, concurrent callers for less
 * than two.
 */
export class SharedRound<Answer> {
  readonly #request: () => Promise<Answer>;
  #running: Promise<unknown> = Promise.resolve();
  #next: Promise<Answer> | undefined;

  constructor(request: () => Promise<Answer>) {
    this.#request = request;
  }

  join(): Promise<Answer> {
    this.#next ??= this.#running.then(() => {
      this.#next = undefined;
      const round = this.#request();
      // The next round also starts after a failed one.
      this.#running = round.catch(() => undefined);
      return round;
    });
    return this.#next;
  }
}
