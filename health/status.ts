/**
 * The life cycle of a check as a pure state machine: results and time are the input, reports and a deregistration the
 * output.
 *
 * Thresholds count consecutive results, as in Consul: passing and warning are successes and reset the failures, and
 * vice versa. A result below its threshold changes nothing, not even the output. The counters start full, so the first
 * result counts immediately. Manual changes (TTL, manual) ignore the thresholds.
 *
 * Always holds: a status change is reported in the step that causes it. A change of only the output waits until
 * `outputIntervalMs` after the last report. `wakeAtMs` is the next time at which a tick has an effect.
 */
import type { CheckStatus } from "./probes/probe.ts";

export interface StatusPolicy {
  readonly successBeforePassing: number;
  readonly failuresBeforeWarning: number;
  readonly failuresBeforeCritical: number;
  readonly outputIntervalMs: number;
  /** The check becomes critical after this time without a report. */
  readonly ttlMs?: number;
  /** Time in critical after which the service is deregistered; requested again after each such period. */
  readonly deregisterAfterMs?: number;
}

export interface StatusState {
  readonly status: CheckStatus;
  readonly output: string;
  readonly successes: number;
  readonly failures: number;
  readonly reportedOutput: string;
  readonly reportedAtMs: number;
  readonly expiresAtMs: number | undefined;
  readonly deregisterAtMs: number | undefined;
}

export type StatusInput =
  | { readonly kind: "result"; readonly status: CheckStatus; readonly output: string }
  | { readonly kind: "set"; readonly status: CheckStatus; readonly output: string }
  | { readonly kind: "tick" };

export type StatusEffect =
  | { readonly kind: "report"; readonly status: CheckStatus; readonly output: string }
  | { readonly kind: "deregister" };

export interface StatusStep {
  readonly state: StatusState;
  readonly effects: readonly StatusEffect[];
}

/** @param setAgoMs time since the status was set; the TTL continues from there */
export function initialStatus(
  policy: StatusPolicy,
  status: CheckStatus,
  nowMs: number,
  setAgoMs = 0,
): StatusState {
  return {
    status,
    output: "",
    successes: policy.successBeforePassing,
    failures: policy.failuresBeforeCritical,
    reportedOutput: "",
    reportedAtMs: Number.NEGATIVE_INFINITY,
    expiresAtMs: later(nowMs - setAgoMs, policy.ttlMs),
    deregisterAtMs: status === "critical" ? later(nowMs, policy.deregisterAfterMs) : undefined,
  };
}

/** Returns the monotonic time of the next tick with an effect. */
export function wakeAtMs(policy: StatusPolicy, state: StatusState): number | undefined {
  const flushAtMs =
    state.output === state.reportedOutput ? undefined : state.reportedAtMs + policy.outputIntervalMs;
  const times = [state.expiresAtMs, state.deregisterAtMs, flushAtMs].filter((time) => time !== undefined);
  return times.length === 0 ? undefined : Math.min(...times);
}

export function stepStatus(
  policy: StatusPolicy,
  state: StatusState,
  input: StatusInput,
  nowMs: number,
): StatusStep {
  switch (input.kind) {
    case "result":
      return settle(policy, state, judge(policy, state, input.status, input.output), nowMs, false);
    case "set": {
      const expiresAtMs = later(nowMs, policy.ttlMs);
      const next = { ...state, status: input.status, output: input.output, expiresAtMs };
      return settle(policy, state, next, nowMs, true);
    }
    case "tick": {
      if (state.expiresAtMs === undefined || nowMs < state.expiresAtMs) {
        return settle(policy, state, state, nowMs, false);
      }
      const output =
        state.output === ""
          ? "TTL expired"
          : `TTL expired (last output before timeout follows): ${state.output}`;
      const next = { ...state, status: "critical" as const, output, expiresAtMs: undefined };
      return settle(policy, state, next, nowMs, true);
    }
    default:
      return input satisfies never;
  }
}

function judge(policy: StatusPolicy, state: StatusState, status: CheckStatus, output: string): StatusState {
  if (status !== "critical") {
    const counted = { ...state, successes: state.successes + 1, failures: 0 };
    return counted.successes >= policy.successBeforePassing ? { ...counted, status, output } : counted;
  }
  const counted = { ...state, failures: state.failures + 1, successes: 0 };
  if (counted.failures >= policy.failuresBeforeCritical) return { ...counted, status, output };
  if (counted.failures >= policy.failuresBeforeWarning) return { ...counted, status: "warning", output };
  return counted;
}

/** Converts the difference between two states into effects, and updates the times that depend on them. */
function settle(
  policy: StatusPolicy,
  before: StatusState,
  after: StatusState,
  nowMs: number,
  outputAtOnce: boolean,
): StatusStep {
  const effects: StatusEffect[] = [];
  let state = after;
  if (state.status !== before.status) {
    const deregisterAtMs = state.status === "critical" ? later(nowMs, policy.deregisterAfterMs) : undefined;
    state = { ...state, deregisterAtMs };
  }
  const outputDue = outputAtOnce || nowMs >= state.reportedAtMs + policy.outputIntervalMs;
  if (state.status !== before.status || (state.output !== state.reportedOutput && outputDue)) {
    effects.push({ kind: "report", status: state.status, output: state.output });
    state = { ...state, reportedOutput: state.output, reportedAtMs: nowMs };
  }
  if (state.deregisterAtMs !== undefined && nowMs >= state.deregisterAtMs) {
    effects.push({ kind: "deregister" });
    state = { ...state, deregisterAtMs: later(nowMs, policy.deregisterAfterMs) };
  }
  return { state, effects };
}

function later(nowMs: number, delayMs: number | undefined): number | undefined {
  return delayMs === undefined ? undefined : nowMs + delayMs;
}
