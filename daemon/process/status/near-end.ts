/** The one rule by which the status warns of a certificate or token that only a person can replace. Pure. */
import { fabricStatusLimits } from "../limits.ts";

export interface Lifetime {
  readonly createdAtMs: number;
  readonly expiresAtMs: number;
}

/**
 * Returns the time that is left, or undefined while the end is far away. A short lifetime has a short
 * warning, because a program that renews it would otherwise never leave the status ok.
 */
export function nearEnd({ createdAtMs, expiresAtMs }: Lifetime, nowMs: number): number | undefined {
  const leftMs = expiresAtMs - nowMs;
  const warningMs = Math.min(fabricStatusLimits.endWarningMs, (expiresAtMs - createdAtMs) / 6);
  return leftMs > warningMs ? undefined : leftMs;
}
