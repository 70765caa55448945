/**
 * Compares the age that answers claim with their true age. An answer is as old as the first acknowledged
 * write that it lacks. An answer without an age claims to be current; one with a time claims to include every
 * write up to that time. DNS reports the age by an Extended DNS Error (RFC 8914; docs/guides/dns.md, "Stale
 * answers"), HTTP by X-Consul-KnownLeader and X-Consul-LastContact.
 */

import { partitionPoint } from "../../../../base/search/index.ts";
import type { Writing } from "./beacon.ts";

export type Claim =
  /** DNS: no staleness is reported. HTTP: whether a leader is known, and the time since the last contact. */
  | { readonly kind: "current"; readonly lastContactMs: number; readonly isLeaderKnown: boolean }
  /** Possibly stale: there has been no contact since this time. */
  | { readonly kind: "stale"; readonly sinceMs: number }
  /** The answer reports its age as unknown. */
  | { readonly kind: "unknown" };

export interface Observation {
  readonly host: string;
  readonly by: "DNS" | "HTTP";
  /** Wall time. */
  readonly askedMs: number;
  /** The beacon's value, or 0 if there is none. */
  readonly value: number;
  readonly claim: Claim;
}

export interface AgeBounds {
  /** Maximum age of an answer that claims to be current. */
  readonly currentMaxMs: number;
  /** An answer that names a time must include the writes acknowledged this long before it. */
  readonly sinceSlackMs: number;
}

/** Returns one line per answer that understated its age. */
export function falseClaims(
  observed: readonly Observation[],
  writings: readonly Writing[],
  boundsAt: (askedMs: number) => Readonly<Record<Observation["by"], AgeBounds>>,
): readonly string[] {
  const history = new History(writings);
  return observed.flatMap(({ host, by, askedMs, value, claim }) => {
    const missedMs = history.firstMissedMs(value);
    if (missedMs === undefined || claim.kind === "unknown") return [];
    const { currentMaxMs, sinceSlackMs } = boundsAt(askedMs)[by];
    const ageMs = Math.round(askedMs - missedMs);
    const what = `${host}: ${by} answered ${value} of ${ageMs} ms ago at ${new Date(askedMs).toISOString()}`;
    if (claim.kind === "current")
      return ageMs > claim.lastContactMs + currentMaxMs
        ? [`${what} as current${claim.lastContactMs > 0 ? ` ${claim.lastContactMs} ms ago` : ""}`]
        : [];
    const lateMs = Math.round(claim.sinceMs - missedMs);
    return lateMs > sinceSlackMs ? [`${what} as known ${ageMs - lateMs} ms ago, ${lateMs} ms too late`] : [];
  });
}

/**
 * Whether the answer is current and at most `ageMaxMs` old. If its true age is unknown, its own claim
 * decides.
 */
export function isFresh(observed: Observation, history: History, ageMaxMs: number): boolean {
  const missedMs = history.firstMissedMs(observed.value);
  const { claim } = observed;
  const saysSo = claim.kind === "current" && claim.isLeaderKnown && claim.lastContactMs <= ageMaxMs;
  return saysSo && (missedMs === undefined || observed.askedMs - missedMs <= ageMaxMs);
}

/** The acknowledgement times of the writes. */
export class History {
  readonly #writings: readonly Writing[];
  readonly #lost: ReadonlySet<number>;

  constructor(writings: readonly Writing[]) {
    this.#writings = writings.filter(({ ackedMs }) => ackedMs !== undefined);
    this.#lost = new Set(writings.filter(({ ackedMs }) => ackedMs === undefined).map(({ value }) => value));
  }

  /**
   * Returns when the next write after this one was acknowledged. Undefined if there is none, or if the time
   * of this write is unknown.
   */
  firstMissedMs(value: number): number | undefined {
    if (this.#lost.has(value)) return undefined;
    return this.#writings[partitionPoint(this.#writings, (writing) => writing.value <= value)]?.ackedMs;
  }
}
