/**
 * A running check: the status machine, its timers, and the schedule of the probe.
 *
 * A run starts one interval after the previous start (not its end), so that a failed instance is reported within
 * interval + timeout. The first run waits for a random part of the interval, so that ten thousand checks registered in
 * one second do not run at the same time. After a restart the first run is earlier, since the status is as old as the
 * agent's downtime. Each check has at most one run in progress.
 */
import { type Clock, type Timer, waitInBackground } from "../base/clock/index.ts";
import { guarded, reportDefect } from "../base/defects/index.ts";
import type { Slots } from "../base/queue/index.ts";
import { type AliasSource, type Check, isTimed, type StatusSink } from "./check.ts";
import { type HealthLimits, probeTimeoutMs, scriptTimeoutMs, timerMaxMs } from "./limits.ts";
import { clipText } from "./probes/output.ts";
import type { CheckStatus, ContainerExec } from "./probes/probe.ts";
import { probeTypeOf, runProbe, type TimedProbe } from "./probes/probe-types.ts";
import {
  initialStatus,
  type StatusInput,
  type StatusPolicy,
  type StatusState,
  stepStatus,
  wakeAtMs,
} from "./status.ts";

export interface CheckEnvironment {
  readonly clock: Clock;
  /** Uniform in [0, 1). */
  readonly random: () => number;
  readonly sink: StatusSink;
  readonly limits: HealthLimits;
  readonly probeSlots: Slots;
  readonly scriptSlots: Slots;
  readonly aliases: AliasSource;
  readonly exec: ContainerExec | undefined;
  readonly scriptUser: (() => string | undefined) | undefined;
}

/** The state of a check that ran before a restart. */
export interface Resumed {
  /** Time since the workload last set the status. */
  readonly setAgoMs: number;
  readonly output: string;
}

export class RunningCheck {
  readonly check: Check;
  readonly #environment: CheckEnvironment;
  readonly #policy: StatusPolicy;
  #isStopped = false;
  #lastRunMs = 0;
  #state: StatusState;
  #wake: Timer | undefined;
  #next: Timer | undefined;
  #run: Promise<void> = Promise.resolve();
  /** Aborts the run in progress. A signal of `AbortSignal.any` would stay in memory for as long as it has a listener. */
  #running: AbortController | undefined;
  #unfollow: () => void = () => undefined;

  /**
   * `previous` is the check that this one replaces. Its status and output are kept, so that the status does not flap.
   */
  constructor(check: Check, environment: CheckEnvironment, previous?: RunningCheck, resumed?: Resumed) {
    this.check = check;
    this.#environment = environment;
    this.#policy = policyOf(check, environment.limits);
    const nowMs = environment.clock.monotonicMs();
    const status = previous?.status ?? check.status ?? "critical";
    const initial = initialStatus(this.#policy, status, nowMs, resumed?.setAgoMs);
    this.#state = { ...initial, output: previous?.output ?? resumed?.output ?? "" };
    this.#state = { ...this.#state, reportedOutput: this.#state.output };
    if (previous) environment.sink.report(check.id, status, this.#state.output);
    // Immediate, since an overdue instance must not appear in any answer.
    if (resumed) this.input({ kind: "tick" });
    else this.#armWake();
    const { probe } = check;
    if (isTimed(probe)) {
      const { limits, random } = environment;
      const intervalMs = intervalOf(probe, limits);
      this.#armNext(probe, random() * (resumed ? Math.min(intervalMs, limits.resumeWithinMs) : intervalMs));
    }
    if (probe.kind === "alias")
      this.#unfollow = environment.aliases(check.id, probe, (aliased, output) => {
        if (!this.#isStopped) this.input({ kind: "set", status: aliased, output });
      });
  }

  get status(): CheckStatus {
    return this.#state.status;
  }

  get output(): string {
    return this.#state.output;
  }

  input(input: StatusInput): void {
    const { clock, sink } = this.#environment;
    const max = this.check.outputMaxBytes;
    const clipped = max && "output" in input ? { ...input, output: clipText(input.output, max) } : input;
    const { state, effects } = stepStatus(this.#policy, this.#state, clipped, clock.monotonicMs());
    this.#state = state;
    this.#armWake();
    for (const effect of effects) {
      switch (effect.kind) {
        case "report":
          sink.report(this.check.id, effect.status, effect.output);
          break;
        case "deregister":
          if (this.check.serviceId) sink.deregister(this.check.serviceId);
          break;
        default:
          effect satisfies never;
      }
    }
  }

  /** Stops reporting immediately. Resolves when the check has no probe in progress. */
  stop(): Promise<void> {
    this.#isStopped = true;
    this.#running?.abort();
    this.#wake?.cancel();
    this.#next?.cancel();
    this.#unfollow();
    return this.#run;
  }

  #armWake(): void {
    this.#wake?.cancel();
    const atMs = wakeAtMs(this.#policy, this.#state);
    if (atMs === undefined || this.#isStopped) return;
    const { clock } = this.#environment;
    const delayMs = Math.min(atMs - clock.monotonicMs(), timerMaxMs);
    this.#wake = clock.setTimer(
      delayMs,
      guarded("update the status of a check", () => this.input({ kind: "tick" })),
    );
  }

  #armNext(probe: TimedProbe, delayMs: number): void {
    this.#next = this.#environment.clock.setTimer(delayMs, () => {
      this.#run = this.#runInTurn(probe);
    });
  }

  /** The slots spread the starts of runs. A slow run leaves its slot, and does so at once if the previous one was slow. */
  async #runInTurn(probe: TimedProbe): Promise<void> {
    const { clock, limits, probeSlots, scriptSlots } = this.#environment;
    const [slots, countsMs] = isProgram(probe)
      ? [scriptSlots, limits.scriptCountsMs]
      : [probeSlots, limits.probeCountsMs];
    let run = Promise.resolve();
    await slots.run(() => {
      run = this.#runOnce(probe);
      return waitInBackground(clock, this.#lastRunMs < countsMs ? countsMs : 0, run);
    });
    await run;
  }

  async #runOnce(probe: TimedProbe): Promise<void> {
    if (this.#isStopped) return;
    const { clock, limits, exec } = this.#environment;
    const scriptUser = this.#environment.scriptUser?.();
    const startedMs = clock.monotonicMs();
    const timeoutMs = probe.timeoutMs ?? (isProgram(probe) ? scriptTimeoutMs : probeTimeoutMs);
    const running = new AbortController();
    this.#running = running;
    const timer = clock.setTimer(Math.min(timeoutMs, timerMaxMs), () => running.abort());
    const { signal } = running;
    const { allowed } = this.check;
    const result = await runProbe(probe, { clock, limits, signal, timeoutMs, exec, scriptUser, allowed });
    timer.cancel();
    this.#lastRunMs = clock.monotonicMs() - startedMs;
    this.#running = undefined;
    if (this.#isStopped) return;
    const nextMs = startedMs + intervalOf(probe, limits);
    this.#armNext(probe, Math.max(0, nextMs - clock.monotonicMs()));
    try {
      this.input({ kind: "result", ...result });
    } catch (error) {
      reportDefect("update the status of a check", error);
    }
  }
}

function isProgram(probe: TimedProbe): boolean {
  return probeTypeOf(probe)?.isProgram ?? false;
}

function intervalOf(probe: TimedProbe, limits: HealthLimits): number {
  return Math.min(Math.max(probe.intervalMs, limits.intervalMinMs), timerMaxMs);
}

function policyOf(check: Check, limits: HealthLimits): StatusPolicy {
  const probed = isTimed(check.probe) ? check : undefined;
  const failuresBeforeCritical = Math.max(1, probed?.failuresBeforeCritical ?? 1);
  const deregisterMs = check.serviceId ? check.deregisterCriticalServiceAfterMs : undefined;
  return {
    successBeforePassing: Math.max(1, probed?.successBeforePassing ?? 1),
    failuresBeforeWarning: probed?.failuresBeforeWarning || failuresBeforeCritical,
    failuresBeforeCritical,
    outputIntervalMs: limits.outputIntervalMs,
    ...(check.probe.kind === "ttl" ? { ttlMs: check.probe.ttlMs } : {}),
    ...(deregisterMs ? { deregisterAfterMs: Math.max(deregisterMs, limits.deregisterAfterMinMs) } : {}),
  };
}
