/**
 * Simulated machines and processes. A machine outlives its processes and has clocks that drift against those
 * of others. A `Life` is one process from start to exit; afterwards its scheduling points and timers never
 * run. A frozen process (SIGSTOP, a long GC pause) resumes later and finds that its clock has jumped. A paused machine finds that no time
 * has passed.
 */
import type { Clock } from "../../../base/clock/index.ts";
import { ManualClock } from "../../fakes/manual-clock.ts";

export class Machine {
  readonly name: string;
  readonly rate: number;
  readonly clock = new ManualClock();
  /** Incremented on every power loss. */
  boot = 1;
  life: Life | undefined;
  #dueMs = 0;
  #isPaused = false;
  /** By the time on this machine's clock: how long it stood still there. */
  readonly #pauses = new Map<number, number>();
  #thawed: PromiseWithResolvers<void> | undefined;
  #powered: PromiseWithResolvers<void> | undefined;

  constructor(name: string, rate: number) {
    this.name = name;
    this.rate = rate;
  }

  /** The machine's monotonic time, which also advances while its process is frozen. */
  get nowMs(): number {
    return this.clock.monotonicMs() + Math.floor(this.#dueMs);
  }

  get isUp(): boolean {
    return this.life?.isAlive ?? false;
  }

  /** Whether the machine is powered off. It then sends nothing, not even a connection reset. */
  get isOff(): boolean {
    return this.#powered !== undefined;
  }

  powerOff(): void {
    this.#powered ??= Promise.withResolvers();
    this.end();
    this.boot++;
  }

  /** Resolves when the machine has power. */
  async on(): Promise<void> {
    while (this.#powered) await this.#powered.promise;
  }

  get isFrozen(): boolean {
    return this.#thawed !== undefined;
  }

  /** Suspends the process without notifying its peers. */
  freeze(): void {
    this.#thawed ??= Promise.withResolvers();
  }

  /** Stops the process and the clock, as a hypervisor does. */
  pause(): void {
    this.freeze();
    this.#isPaused = true;
  }

  /** Returns the time that the clock has missed since it showed `sinceMs`. */
  pausedSince(sinceMs: number): number {
    return this.#pauses.entries().reduce((sum, [atMs, ms]) => sum + (atMs >= sinceMs ? ms : 0), 0);
  }

  async thaw(): Promise<void> {
    this.#isPaused = false;
    this.#thawed?.resolve();
    this.#thawed = undefined;
    await this.advance(0);
  }

  /** Resolves when the process can receive input. */
  async awake(): Promise<void> {
    while (this.#thawed) await this.#thawed.promise;
  }

  /** Advances the clock at its own rate, in whole milliseconds, and carries the remainder over. */
  async advance(ms: number): Promise<void> {
    if (this.#isPaused) this.#pauses.set(this.nowMs, (this.#pauses.get(this.nowMs) ?? 0) + ms * this.rate);
    else this.#dueMs += ms * this.rate;
    if (this.isFrozen) return;
    const wholeMs = Math.floor(this.#dueMs);
    this.#dueMs -= wholeMs;
    await this.clock.advance(wholeMs);
  }

  begin(): Life {
    this.end();
    this.#isPaused = false;
    for (const waiting of [this.#thawed, this.#powered]) waiting?.resolve();
    this.#thawed = undefined;
    this.#powered = undefined;
    this.life = new Life(this);
    return this.life;
  }

  end(): void {
    this.life?.end();
  }
}

export class Life {
  readonly machine: Machine;
  /** Starts at 0 when the process starts. */
  readonly clock: Clock;
  readonly #ending = Promise.withResolvers<void>();
  readonly #signal = new AbortController();
  #isAlive = true;

  constructor(machine: Machine) {
    this.machine = machine;
    const { clock } = machine;
    const startedAtMs = clock.monotonicMs();
    this.clock = {
      monotonicMs: () => clock.monotonicMs() - startedAtMs,
      wallMs: () => clock.wallMs(),
      // Use whole milliseconds, so that a rounding error cannot make a timer fire repeatedly without time
      // passing.
      setTimer: (delayMs, callback) => clock.setTimer(Math.ceil(delayMs), () => this.#isAlive && callback()),
      sleep: (delayMs, signal) => clock.sleep(Math.ceil(delayMs), signal),
    };
  }

  get isAlive(): boolean {
    return this.#isAlive;
  }

  /** Resolves when the process dies. */
  get ended(): Promise<void> {
    return this.#ending.promise;
  }

  /** Aborts when the process dies. */
  get signal(): AbortSignal {
    return this.#signal.signal;
  }

  end(): void {
    if (!this.#isAlive) return;
    this.#isAlive = false;
    this.#ending.resolve();
    this.#signal.abort();
  }
}
