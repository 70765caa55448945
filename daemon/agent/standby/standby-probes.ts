/**
 * Probes the servers to which this agent would fail over. A server that has its store but that agents cannot reach looks
 * healthy to the other servers, so only agents can see this loss of redundancy.
 *
 * Cost: the agents share the work at random, so a server gets about `standbyProbesPerTurn` connections per turn in a
 * fabric of any size. Only an agent whose probe has failed repeats it every turn.
 */
import { reportLimits } from "../../process/limits.ts";
import type { UnreachableServer } from "../../process/status/shares.ts";

export interface StandbyOptions {
  /** Returns undefined if the server accepts a connection, or why it does not. */
  readonly probe: (server: string) => Promise<Omit<UnreachableServer, "sinceMs"> | undefined>;
  readonly nodeCount: () => number;
  readonly random: () => number;
}

export class StandbyProbes {
  readonly #options: StandbyOptions;
  #failing = new Map<string, { readonly found: UnreachableServer; readonly misses: number }>();

  constructor(options: StandbyOptions) {
    this.#options = options;
  }

  get unreachable(): UnreachableServer[] {
    return [...this.#failing.values()].flatMap(({ found, misses }) =>
      misses >= reportLimits.standbyMissesMax ? [found] : [],
    );
  }

  /** The servers whose last probe has failed. */
  get failing(): readonly string[] {
    return [...this.#failing.keys()];
  }

  /** Forgets the servers that are not in the list. */
  async turn(servers: readonly string[], nowMs: number): Promise<void> {
    const { probe, nodeCount, random } = this.#options;
    const due = servers.filter(
      (server) => this.#failing.has(server) || random() * nodeCount() < reportLimits.standbyProbesPerTurn,
    );
    const failures = await Promise.all(
      due.map(async (server) => {
        const failure = await probe(server);
        if (!failure) return [];
        // The first reason stays, because each change of a report is stored.
        const { found = { ...failure, sinceMs: nowMs }, misses = 0 } = this.#failing.get(server) ?? {};
        return [[server, { found, misses: misses + 1 }] as const];
      }),
    );
    this.#failing = new Map(failures.flat());
  }
}
