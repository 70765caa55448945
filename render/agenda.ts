/**
 * Decides when to render next. Changes are collected until the fabric has been quiet for the minimum time, but never for longer
 * than the maximum. Data that arrives for the first time and an edited module do not wait. Pure; times are monotonic.
 */
import { backoffMs } from "../base/clock/index.ts";
import { renderLimits } from "./limits.ts";

export interface Quiet {
  readonly minMs: number;
  readonly maxMs: number;
}

export interface Agenda {
  readonly isUrgent: boolean;
  /** The first and the last change since the previous rendering. */
  readonly firstMs?: number;
  readonly lastMs?: number;
  /** Failures in a row, and the time of the next attempt. */
  readonly failures: number;
  readonly retryMs?: number;
}

export type Occasion = "loaded" | "edited" | "changed";

export const startAgenda: Agenda = { isUrgent: true, failures: 0 };

export function note(agenda: Agenda, occasion: Occasion, nowMs: number): Agenda {
  if (occasion !== "changed") return { ...agenda, isUrgent: true };
  return { ...agenda, firstMs: agenda.firstMs ?? nowMs, lastMs: nowMs };
}

/** A rendering starts now: everything noted so far is part of it. */
export function begin({ failures }: Agenda): Agenda {
  return { isUrgent: false, failures };
}

export function finish(agenda: Agenda, isDone: boolean, nowMs: number): Agenda {
  const { retryMs: _, ...rest } = agenda;
  if (isDone) return { ...rest, failures: 0 };
  const delayMs = backoffMs(renderLimits.retryMinMs, renderLimits.retryMaxMs, agenda.failures);
  return { ...rest, failures: agenda.failures + 1, retryMs: nowMs + delayMs };
}

/** Returns the time of the next rendering, or undefined if there is no reason for one. */
export function dueMs({ isUrgent, firstMs, lastMs, retryMs }: Agenda, quiet: Quiet): number | undefined {
  if (isUrgent) return 0;
  const quietMs =
    firstMs === undefined || lastMs === undefined
      ? undefined
      : Math.min(lastMs + quiet.minMs, firstMs + quiet.maxMs);
  const times = [quietMs, retryMs].filter((each) => each !== undefined);
  return times.length === 0 ? undefined : Math.min(...times);
}
