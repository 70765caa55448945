/**
 * Ends leases that are not renewed. Every server checks the leases' keys once per `leasePollMs`. A lease is overdue
 * when its key did not change for its TTL. Its key is then deleted if it is still unchanged. Consul thus decides
 * between a renewal and the end, and exactly one server ends each lease. That server appends the lease's end to the
 * log. If it fails before that, any server that finds a lease without its key does so at its next check.
 *
 * Always holds: a lease lasts at least its TTL after its last acknowledged renewal, and its key exists before the lease
 * is in the log. While Consul responds, a lease ends at most `leasePollMs` and a few requests late.
 */
import type { ConsulLimits } from "./limits.ts";
import type { LogTailOptions } from "./log-tail.ts";
import { Repeat } from "./repeat.ts";

export interface LeaseExpiryOptions extends LogTailOptions {
  readonly limits: ConsulLimits;
  end(lease: string): Promise<void>;
}

export function expireLeases(options: LeaseExpiryOptions): Repeat {
  const { api, keys, clock, limits, replica, end } = options;
  const ages = new LeaseAges({ gapMaxMs: limits.leaseGapMaxMs, strayMs: limits.leaseStrayMs });
  let missedBefore: ReadonlySet<string> = new Set();
  const poll = async () => {
    // Also detects a restored Consul within one check; a blocking query may not.
    await replica.catchUp();
    const { leases } = replica.current.state;
    const rows = await api.indexes(keys.leases);
    const found = new Map([...rows].map(([key, index]) => [key.slice(keys.leases.length), index]));
    const overdue = ages.observe(found, (id) => leases.get(id)?.ttlMs, clock.monotonicMs());
    const ended = await api.deleteUnchanged(
      new Map([...overdue].map(([id, index]) => [keys.lease(id), index])),
    );
    const missed = new Set(leases.prefix("").flatMap(({ id }) => (found.has(id) ? [] : [id])));
    const mine = [...overdue.keys()].filter((id) => ended.has(keys.lease(id)));
    const left = [...mine, ...[...missed].filter((id) => missedBefore.has(id))];
    missedBefore = missed;
    // Another server may already have ended them.
    await Promise.all(left.filter((id) => replica.current.state.leases.get(id)).map(end));
  };
  return new Repeat({
    ...options,
    turn: async (signal) => {
      await clock.sleep(limits.leasePollMs, signal);
      await poll();
    },
    failed: () => ages.forget(),
  });
}

interface AgeLimits {
  /** Maximum time between two checks. */
  readonly gapMaxMs: number;
  /** Lifetime of a key whose lease never reached the log because its server failed in between. */
  readonly strayMs: number;
}

/**
 * Tracks how long each lease has gone without a renewal, as seen by one server. Pure: results and times are parameters.
 *
 * Always holds: a lease is overdue only when checks no further apart than `gapMaxMs` found it unchanged for its whole
 * TTL, each made after its last renewal. Time in which Consul was unreachable does not count, since no client could
 * renew.
 */
export class LeaseAges {
  readonly #limits: AgeLimits;
  #seen: ReadonlyMap<string, { readonly index: number; readonly sinceMs: number }> = new Map();
  #polledAtMs = Number.NEGATIVE_INFINITY;

  constructor(limits: AgeLimits) {
    this.#limits = limits;
  }

  /**
   * Takes the result of a check: id → Consul's index of the last renewal, and the time at which it arrived. Returns the
   * overdue leases, each with the index that its key must still have when it is deleted.
   */
  observe(
    found: ReadonlyMap<string, number>,
    ttlOf: (id: string) => number | undefined,
    nowMs: number,
  ): ReadonlyMap<string, number> {
    const isFresh = nowMs - this.#polledAtMs > this.#limits.gapMaxMs;
    const seen = new Map<string, { readonly index: number; readonly sinceMs: number }>();
    const overdue = new Map<string, number>();
    for (const [id, index] of found) {
      const before = isFresh ? undefined : this.#seen.get(id);
      const renewal = before?.index === index ? before : { index, sinceMs: nowMs };
      seen.set(id, renewal);
      if (nowMs - renewal.sinceMs >= (ttlOf(id) ?? this.#limits.strayMs)) overdue.set(id, index);
    }
    this.#seen = seen;
    this.#polledAtMs = nowMs;
    return overdue;
  }

  /** A check failed: all times start over. */
  forget(): void {
    this.#polledAtMs = Number.NEGATIVE_INFINITY;
  }
}
