/**
 * Completes the engine's restart policies. An engine tries once to start a container, at its own start or after the
 * container's exit, and gives up if the network driver refuses (moby issue 39559). This module starts such containers as
 * soon as the node can assign addresses.
 *
 * Invariant: it starts only containers that have a restart policy and whose last start failed because of Heddle. The
 * engine's record of that failure is the only state, so it survives a restart of the agent.
 *
 * Cost: one list and one inspection per exited container, at the start and after a refused call, and with a network for
 * Swarm also at the engine's start; nothing otherwise.
 */

import type { Clock, Timer } from "../../../base/clock/index.ts";
import { Backoff, waitAtMost } from "../../../base/clock/index.ts";
import { isFabricError } from "../../../base/errors/index.ts";
import { type FailedStart, readFailedStart, readRunning } from "./failed-start.ts";

export const restarterLimits = {
  /** First delay before the agent starts a container that Docker gave up on. */
  restartMinMs: 1000,
  /** Maximum delay between two attempts. */
  restartMaxMs: 30_000,
  /** Maximum wait for one start before the next begins. Containers that start at once may get new addresses. */
  restartTurnMs: 10_000,
} as const;

export interface RestartEngine {
  /** Returns the ids of containers that have run before and do not run now. @throws DOCKER_ENGINE_* */
  exited(signal: AbortSignal): Promise<readonly string[]>;
  /** Returns undefined if the id is unknown. @throws DOCKER_ENGINE_* */
  inspect(id: string, signal: AbortSignal): Promise<unknown>;
  /** Resolves when the container runs. @throws DOCKER_ENGINE_* */
  start(id: string, signal: AbortSignal): Promise<void>;
}

export interface RestarterOptions {
  readonly engine: RestartEngine;
  /** Returns true for the id of a Docker network of this driver. */
  readonly isOwnNetwork: (id: string) => boolean;
  /** Returns true for the name of a network with the setting `swarm`. The driver knows it only while it has containers here. */
  readonly isSwarmNetwork: (name: string) => boolean;
  /** False while the node is fenced. */
  readonly canAllocate: () => boolean;
  readonly clock: Clock;
  readonly log: (level: "debug" | "info" | "warn", message: string, details: Record<string, unknown>) => void;
}

export interface RestarterStatus {
  readonly waiting: readonly Pick<FailedStart, "name" | "error">[];
}

export class Restarter {
  readonly #options: RestarterOptions;
  readonly #stopped = new AbortController();
  #waiting: ReadonlyMap<string, FailedStart> = new Map();
  /** True if containers other than the waiting ones may have failed. */
  #mustList = false;
  readonly #backoff = new Backoff(restarterLimits.restartMinMs, restarterLimits.restartMaxMs);
  #dueMs = 0;
  #couldAllocate = false;
  #timer: Timer | undefined;
  #round: Promise<void> = Promise.resolve();

  constructor(options: RestarterOptions) {
    this.#options = options;
  }

  /** Looks for failed starts soon. To be called at the start of the agent, and after each refused call. */
  poll(): void {
    this.#mustList = true;
    if (!this.#timer) this.#schedule();
  }

  status(): RestarterStatus {
    return { waiting: [...this.#waiting.values()].map(({ name, error }) => ({ name, error })) };
  }

  waiting(): FailedStart[] {
    return [...this.#waiting.values()];
  }

  /** Resolves when no round is running. */
  idle(): Promise<void> {
    return this.#round;
  }

  stop(): Promise<void> {
    this.#stopped.abort();
    this.#timer?.cancel();
    return this.#round;
  }

  #schedule(): void {
    if (this.#stopped.signal.aborted) return;
    this.#timer = this.#options.clock.setTimer(restarterLimits.restartMinMs, () => {
      this.#round = this.#tick();
    });
  }

  /** Runs a round when its delay is over, or at once when the fence has opened. */
  async #tick(): Promise<void> {
    const { clock, canAllocate, log } = this.#options;
    if (canAllocate() && !this.#couldAllocate) {
      this.#backoff.reset();
      this.#dueMs = 0;
    }
    this.#couldAllocate = canAllocate();
    if (clock.monotonicMs() >= this.#dueMs) {
      try {
        await this.#find();
        if (canAllocate()) await this.#startWaiting();
      } catch (error) {
        this.#mustList = true;
        const level = isFabricError(error, "DOCKER_ENGINE_UNREACHABLE") ? "debug" : "warn";
        log(level, "look for containers that could not start; retrying", { error });
      }
      this.#dueMs = clock.monotonicMs() + this.#backoff.nextMs();
    }
    if (this.#mustList || this.#waiting.size > 0) return this.#schedule();
    this.#timer = undefined;
    this.#couldAllocate = false;
  }

  async #find(): Promise<void> {
    const { engine, log } = this.#options;
    const { signal } = this.#stopped;
    const mustList = this.#mustList;
    this.#mustList = false;
    const failed: FailedStart[] = [];
    for (const id of mustList ? await engine.exited(signal) : this.#waiting.keys()) {
      const found = readFailedStart(await engine.inspect(id, signal));
      if (found) failed.push(found);
    }
    // A container that waits already goes on waiting whatever Heddle's next refusal is, for example while its fixed
    // address still belongs to an earlier node lease.
    const waiting = new Map<string, FailedStart>();
    for (const each of failed)
      if (this.#isTemporary(each) || this.#waiting.has(each.id) || (await this.#wasTooEarly(each)))
        waiting.set(each.id, each);
    // The iteration includes the entries that it adds, so it follows chains of any length.
    for (const needed of waiting.values())
      for (const each of failed) if (dependsOn(each, needed)) waiting.set(each.id, each);
    for (const { id, name, error } of waiting.values())
      if (!this.#waiting.has(id))
        log("warn", "a container could not start; the agent will start it", {
          container: name,
          reason: error,
        });
    this.#waiting = waiting;
  }

  #isTemporary({ cause }: FailedStart): boolean {
    if (cause.kind === "unattached") return cause.networks.some(this.#options.isSwarmNetwork);
    return cause.kind === "unanswered"
      ? cause.networkIds.some(this.#options.isOwnNetwork)
      : cause.kind === "temporary";
  }

  /** An engine starts all containers at once, so one can fail while the driver still attaches the one that it needs. */
  async #wasTooEarly({ cause }: FailedStart): Promise<boolean> {
    const { engine, isOwnNetwork } = this.#options;
    const needed = new Set(cause.kind === "dependent" ? cause.on : []);
    for (const id of needed) {
      const running = readRunning(await engine.inspect(id, this.#stopped.signal));
      if (running?.networkIds.some(isOwnNetwork)) return true;
      for (const next of running?.sharesWith ?? []) needed.add(next);
    }
    return false;
  }

  /** Tries each container once, after those whose namespaces it shares. */
  async #startWaiting(): Promise<void> {
    const untried = new Set(this.#waiting.values());
    while (untried.size > 0) {
      const all = [...untried];
      const next = all.filter((each) => !all.some((other) => dependsOn(each, other)));
      if (next.length === 0) return;
      await this.#startAll(next);
      for (const each of next) untried.delete(each);
    }
  }

  async #startAll(containers: readonly FailedStart[]): Promise<void> {
    const starts: Promise<void>[] = [];
    for (const container of containers) {
      const start = this.#start(container);
      starts.push(start);
      await waitAtMost(this.#options.clock, restarterLimits.restartTurnMs, start);
    }
    await Promise.all(starts);
  }

  async #start({ id, name }: FailedStart): Promise<void> {
    const { engine, log } = this.#options;
    try {
      await engine.start(id, this.#stopped.signal);
    } catch (error) {
      // The next round reads the engine's reason.
      return log("debug", "start a container", { container: name, error });
    }
    this.#waiting = new Map([...this.#waiting].filter(([other]) => other !== id));
    log("info", "started a container that the engine had given up on", { container: name });
  }
}

function dependsOn({ cause }: FailedStart, { id, name }: FailedStart): boolean {
  return cause.kind === "dependent" && cause.on.some((each) => each === name || id.startsWith(each));
}
