/**
 * Decides whether an upstream server has failed, as opposed to one name or one packet. Pure.
 *
 * - A server is `silent` when it has replied neither to questions nor to a probe for `failingAfterMs`. The probe tells it
 *   from a resolver that waits for the servers of a broken domain.
 * - A server is `refusing` when it has only returned errors for that time, for several names in several domains. The probe
 *   for the root counts as a domain. Only questions of clients renew this verdict, so it ends when they end.
 */
import { lowerName } from "../wire/name.ts";

export const failureLimits = {
  /** Time without an answer after which an upstream server counts as failed. */
  failingAfterMs: 3000,
  /** Number of different names with errors after which it counts as failed. */
  failingNamesMin: 3,
  /** Time after a client's last question in which clients count as affected. */
  affectedForMs: 8000,
  /** Interval at which a server gets a probe while the other servers of its zone get the clients' questions. */
  standbyProbeMs: 3000,
} as const;

export interface UpstreamFailure {
  readonly kind: "silent" | "refusing";
  /** True if it has answered before, or if clients keep needing it. Otherwise the host may simply have no uplink. */
  readonly isMissed: boolean;
}

interface Span {
  readonly fromMs: number;
  untilMs: number;
}

export class FailureEvidence {
  #hasAnswered = false;
  #neededAtMs = Number.NEGATIVE_INFINITY;
  #silence: (Span & { hasProbe: boolean }) | undefined;
  #errors: (Span & { readonly names: Set<string>; readonly domains: Set<string> }) | undefined;

  /** A client asks for a name of its zone, whichever server gets the question. */
  needed(nowMs: number): void {
    this.#neededAtMs = nowMs;
  }

  /** @param name empty for a probe */
  answered(name: string): void {
    this.#hasAnswered = true;
    this.#silence = undefined;
    // A resolver that has lost its own uplink still has the root in its cache.
    if (name === "") this.#errors?.domains.delete("");
    else this.#errors = undefined;
  }

  returnedError(name: string, nowMs: number): void {
    this.#silence = undefined;
    if (name === "") {
      this.#errors?.domains.add("");
      return;
    }
    const isOver = !this.#errors || nowMs - this.#errors.untilMs > failureLimits.affectedForMs;
    const errors = isOver ? undefined : this.#errors;
    const { fromMs = nowMs, names = new Set<string>(), domains = new Set<string>() } = errors ?? {};
    const lower = lowerName(name);
    if (names.size < failureLimits.failingNamesMin) names.add(lower);
    if (domains.size < failureLimits.failingNamesMin) domains.add(lower.split(".").slice(-2).join("."));
    this.#errors = { fromMs, untilMs: nowMs, names, domains };
  }

  stayedSilent(name: string, nowMs: number): void {
    const { fromMs = nowMs, hasProbe = false } = this.#silence ?? {};
    this.#silence = { fromMs, untilMs: nowMs, hasProbe: hasProbe || name === "" };
  }

  /** True if the errors since the last answer concern several names. */
  get hasSeveralErrors(): boolean {
    return (this.#errors?.names.size ?? 0) >= failureLimits.failingNamesMin;
  }

  /** True if they also concern several domains, so that no broken domain explains them. */
  get hasGeneralErrors(): boolean {
    return this.hasSeveralErrors && (this.#errors?.domains.size ?? 0) > 1;
  }

  failure(nowMs: number): UpstreamFailure | undefined {
    const { failingAfterMs, affectedForMs } = failureLimits;
    const lasts = ({ fromMs, untilMs }: Span) => untilMs - fromMs >= failingAfterMs;
    const silence = this.#silence;
    if (silence?.hasProbe && lasts(silence)) {
      const isNeeded =
        lasts({ fromMs: silence.fromMs, untilMs: this.#neededAtMs }) &&
        nowMs - this.#neededAtMs <= affectedForMs;
      return { kind: "silent", isMissed: this.#hasAnswered || isNeeded };
    }
    const errors = this.#errors;
    if (!errors || !lasts(errors) || nowMs - errors.untilMs > affectedForMs) return undefined;
    return this.hasGeneralErrors ? { kind: "refusing", isMissed: true } : undefined;
  }
}
