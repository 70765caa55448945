/**
 * Lets containers that restart together start one after the other, so that `requester.ts` can tell their requests apart.
 * The driver cannot delay the beginning of a start, but it can delay the end of the stop before it: the engine waits for
 * the reply to ReleaseAddress.
 *
 * The first container that releases an address has the turn, and later ones wait. If it comes back, the next one has the
 * turn. If it stays stopped, the containers are being stopped and not restarted, so all of them continue. They also do while the
 * engine is silent: it is then shutting down.
 *
 * Cost: a ping and two inspections per turn. A stop takes up to `restartGapMs` longer if another container has just stopped.
 */
import { type Clock, pause, waitAtMost } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import type { ContainerEngine } from "./requester.ts";

export const restartTurnLimits = {
  /** Time after the end of a stop within which the start of a restart has begun. */
  restartGapMs: 200,
  /** Maximum wait of a stopping container for those that restart before it. Docker waits 10 s for a killed container. */
  turnWaitMs: 8000,
  /** Time without an answer after which the engine counts as shutting down, and its containers stop without turns. */
  engineSilentMs: 2000,
} as const;

interface Turn {
  readonly container: string;
  /** Addresses that the container has released and not requested again. */
  missing: number;
  readonly ended: AbortController;
}

export class RestartTurns {
  readonly #engine: Pick<ContainerEngine, "ping" | "settled">;
  readonly #clock: Clock;
  readonly #signal: AbortSignal;
  /** In the order of arrival. */
  readonly #waiting = new Map<string, PromiseWithResolvers<void>>();
  #turn: Turn | undefined;
  #isEngineSilent = false;

  constructor(engine: Pick<ContainerEngine, "ping" | "settled">, clock: Clock, signal: AbortSignal) {
    this.#engine = engine;
    this.#clock = clock;
    this.#signal = signal;
  }

  isWaiting(container: string): boolean {
    return this.#waiting.has(container);
  }

  /** Resolves when the container may complete its stop. */
  async released(container: string): Promise<void> {
    if (this.#isEngineSilent) return;
    if (!this.#turn) return this.#begin(container);
    if (this.#turn.container === container) {
      this.#turn.missing++;
      return;
    }
    const wait = this.#waiting.get(container) ?? Promise.withResolvers<void>();
    this.#waiting.set(container, wait);
    await waitAtMost(this.#clock, restartTurnLimits.turnWaitMs, wait.promise);
    if (this.#waiting.get(container) === wait) this.#waiting.delete(container);
  }

  /** Notes that the container has one of its addresses again. */
  returned(container: string): void {
    if (this.#turn?.container === container && --this.#turn.missing === 0) this.#end(this.#turn, true);
  }

  #begin(container: string): void {
    const turn = { container, missing: 1, ended: new AbortController() };
    this.#turn = turn;
    detach(
      "wait for a restarting container",
      this.#comesBack(container, AbortSignal.any([this.#signal, turn.ended.signal]))
        .catch(() => false)
        .then((isBack) => this.#end(turn, isBack)),
    );
  }

  /** The first inspection returns at the end of the stop, and the second at the end of the start, if there is one. */
  async #comesBack(container: string, signal: AbortSignal): Promise<boolean> {
    if (!(await this.#answers())) return false;
    if (await this.#engine.settled(container, signal)) return true;
    await pause(this.#clock, restartTurnLimits.restartGapMs, signal);
    return !signal.aborted && this.#engine.settled(container, signal);
  }

  /** A ping needs no lock of a container. The silence ends with its answer or failure. */
  async #answers(): Promise<boolean> {
    const ping = this.#engine.ping(this.#signal).then(() => true);
    if (await waitAtMost(this.#clock, restartTurnLimits.engineSilentMs, ping)) return true;
    this.#isEngineSilent = true;
    const endSilence = () => {
      this.#isEngineSilent = false;
    };
    ping.then(endSilence).catch(endSilence);
    return false;
  }

  #end(turn: Turn, isBack: boolean): void {
    if (this.#turn !== turn) return;
    this.#turn = undefined;
    turn.ended.abort();
    for (const [container, wait] of this.#waiting) {
      this.#waiting.delete(container);
      wait.resolve();
      if (!isBack) continue;
      this.#begin(container);
      return;
    }
  }
}
