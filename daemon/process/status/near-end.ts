/** The one rule by which the status warns of a certificate or token that only a person can replace. Pure. */
import { formatAge } from "../../../base/text/index.ts";
import { fabricStatusLimits } from "../limits.ts";

export interface Lifetime {
  readonly createdAtMs: number;
  readonly expiresAtMs: number;
}

/**
 * Returns `expires in 3 days` or `has expired`, or undefined while the end is far away. A short lifetime has a short
 * warning, because a program that renews it would otherwise never leave the status ok.
 */
export function nearEnd({ createdAtMs, expiresAtMs }: Lifetime, nowMs: number): string | undefined {
  const leftMs = expiresAtMs - nowMs;
  if (leftMs > Math.min(fabricStatusLimits.endWarningMs, (expiresAtMs - createdAtMs) / 6)) return undefined;
  return leftMs > 0 ? `expires in ${formatAge(leftMs)}` : "has expired";
}
