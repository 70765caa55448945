/**
 * The time at which this node learned of each network. A flow from before then belongs to an earlier network of the same name or
 * pool. The network's own time of creation cannot tell that, because it comes from the clock of a server, which may have been wrong.
 */
import type { Clock } from "../../../base/clock/index.ts";

type Networks = ReadonlyMap<string, { readonly createdAtMs: number }>;

export class NetworkArrivals {
  readonly #clock: Clock;
  #networks: Networks;
  /** On the monotonic clock. The networks that the agent had at its start are missing. */
  #arrivedAtMs: ReadonlyMap<string, number | undefined> = new Map();

  constructor(clock: Clock, networks: Networks) {
    this.#clock = clock;
    this.#networks = networks;
  }

  /** Call it after each change of the view. */
  follow(networks: Networks): void {
    const before = this.#networks;
    if (networks === before) return;
    const nowMs = this.#clock.monotonicMs();
    this.#networks = networks;
    this.#arrivedAtMs = new Map(
      [...networks].map(([name, { createdAtMs }]) => [
        name,
        before.get(name)?.createdAtMs === createdAtMs ? this.#arrivedAtMs.get(name) : nowMs,
      ]),
    );
  }

  /** Returns that time on this node's wall clock, or 0 for a network that is older than the process. */
  sinceMs(name: string): number {
    const arrivedAtMs = this.#arrivedAtMs.get(name);
    return arrivedAtMs === undefined ? 0 : this.#clock.wallMs() - (this.#clock.monotonicMs() - arrivedAtMs);
  }
}
