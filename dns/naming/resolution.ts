/** The resolver's result before it becomes a message: without id, size limit and order. */
import type { DnsRecord } from "../wire/message.ts";
import { rcodes } from "../wire/numbers.ts";

export interface Resolution {
  readonly rcode: number;
  readonly answers: readonly DnsRecord[];
  readonly authorities: readonly DnsRecord[];
  readonly additionals: readonly DnsRecord[];
  /** Keys (changeKey) of all catalog data that was read. */
  readonly dependsOn: readonly string[];
  /**
   * True when the answers are equivalent and may be returned in any order; otherwise their order matters (CNAME first).
   */
  readonly anyOrder: boolean;
  /** True when the order is specific to the subnet in the question (RFC 7871). */
  readonly tailored?: boolean;
  /** True for the reverse name of an address outside of the pools, which the LAN may name too. */
  readonly isOfMachine?: boolean;
  /** A name outside our domains that the answer's CNAME points to. */
  readonly chase?: string;
  /** Wall time since which the link that the answer came over is broken. Such an answer is not cached. */
  readonly staleSinceMs?: number;
}

export function found(
  answers: readonly DnsRecord[],
  dependsOn: readonly string[],
  additionals: readonly DnsRecord[] = [],
): Resolution {
  return { rcode: rcodes.NOERROR, answers, authorities: [], additionals, dependsOn, anyOrder: true };
}

/** NODATA (rcode 0) and NXDOMAIN both contain the SOA, whose TTL limits negative caching (RFC 2308). */
export function negative(rcode: number, soa: DnsRecord, dependsOn: readonly string[]): Resolution {
  return { rcode, answers: [], authorities: [soa], additionals: [], dependsOn, anyOrder: true };
}

/** Returns the records, or NODATA if there are none. */
export function answer(
  answers: readonly DnsRecord[],
  soa: DnsRecord,
  dependsOn: readonly string[],
  additionals: readonly DnsRecord[] = [],
): Resolution {
  return answers.length === 0
    ? negative(rcodes.NOERROR, soa, dependsOn)
    : found(answers, dependsOn, additionals);
}

/** Marks an answer that uses data from a broken link; of several times, the earliest applies. */
export function aged(resolution: Resolution, sinceMs: number | undefined): Resolution {
  if (sinceMs === undefined) return resolution;
  return { ...resolution, staleSinceMs: Math.min(sinceMs, resolution.staleSinceMs ?? sinceMs) };
}
