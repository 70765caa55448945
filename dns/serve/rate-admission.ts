/**
 * Decides whether a UDP reply is sent. Exempt networks and clients with a valid cookie, whose addresses cannot be
 * forged, always get one. For others the rate limit applies.
 */

import { type Cidr, cidrFirst, cidrPrefix, ipToBytes, parseCidr } from "../../base/addr/index.ts";
import type { Clock } from "../../base/clock/index.ts";
import type { ClientView } from "./cookie.ts";
import { RateLimiter, type RateLimitOptions, type Verdict } from "./rate-limit.ts";

export class RateAdmission {
  readonly #limiter: RateLimiter | undefined;
  readonly #clock: Clock;
  readonly #exempt: () => readonly ExemptRange[];
  slipped = 0;
  dropped = 0;

  /** @param options `perSecond` 0: no limit. @param seed 32 secret random bits */
  constructor(options: RateLimitOptions, seed: number, clock: Clock, exempt: () => readonly ExemptRange[]) {
    this.#limiter = options.perSecond > 0 ? new RateLimiter(options, seed) : undefined;
    this.#clock = clock;
    this.#exempt = exempt;
  }

  /** @param kind replies of the same kind are counted together. @param known the client sent a valid cookie */
  judge(client: ClientView, kind: number, known: boolean): Verdict {
    if (!this.#limiter || known || isExempt(client, this.#exempt())) return "send";
    const verdict = this.#limiter.take(client, kind, this.#clock.monotonicMs());
    if (verdict === "slip") this.slipped++;
    if (verdict === "drop") this.dropped++;
    return verdict;
  }
}

/**
 * A network that is exempt from the rate limit, compared byte by byte, since the fast path has only the bytes of
 * addresses.
 */
export interface ExemptRange {
  readonly bytes: Uint8Array;
  readonly bits: number;
}

const loopback = ["127.0.0.0/8", "::1/128"].map(parseCidr);
const refreshMs = 1000;

/** Loopback and the given networks, which are read again once per second. */
export function exemptRanges(cidrs: () => readonly Cidr[], clock: Clock): () => readonly ExemptRange[] {
  let ranges: readonly ExemptRange[] = [];
  let text: string | undefined;
  let readAtMs = Number.NEGATIVE_INFINITY;
  return () => {
    const nowMs = clock.monotonicMs();
    if (nowMs - readAtMs < refreshMs) return ranges;
    readAtMs = nowMs;
    const read = [...loopback, ...cidrs()];
    if (read.join() === text) return ranges;
    text = read.join();
    ranges = read.map((cidr) => ({ bytes: ipToBytes(cidrFirst(cidr)), bits: cidrPrefix(cidr) }));
    return ranges;
  };
}

function isExempt(client: ClientView, ranges: readonly ExemptRange[]): boolean {
  for (const { bytes, bits } of ranges)
    if (bytes.length === client.length && inRange(client, bytes, bits)) return true;
  return false;
}

function inRange(client: ClientView, bytes: Uint8Array, bits: number): boolean {
  for (let i = 0; i * 8 < bits; i++) {
    const left = bits - i * 8;
    const mask = left >= 8 ? 0xff : (0xff << (8 - left)) & 0xff;
    if ((((client.bytes[client.at + i] as number) ^ (bytes[i] as number)) & mask) !== 0) return false;
  }
  return true;
}
