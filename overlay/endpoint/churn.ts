/**
 * Spaces out the dumps that follow attachments and detachments.
 *
 * Linux notifies of Heddle's own changes like of any other, and each listener then dumps tables that grow with the
 * endpoints. So while endpoints come and go, listeners wait in proportion to their number. Dumps then take the same
 * share of a core on a full node as on an empty one. A foreign change during that time is noticed that much later.
 */
import type { Clock } from "../../base/clock/index.ts";
import type { EndpointSpec } from "./spec.ts";

export const churnLimits = {
  /** Time after an attachment or detachment in which its notifications arrive; carrier and DAD take a second each. */
  churnWindowMs: 2000,
  /** That delay, per endpoint of the node. */
  churnDelayPerEndpointMs: 5,
  /** Maximum of that delay. */
  churnDelayMaxMs: 5000,
} as const;

type Counted = Pick<EndpointSpec, "addresses" | "nextHops">;

export class EndpointChurn {
  readonly #clock: Clock;
  readonly #endpoints: () => readonly Counted[];
  #untilMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, endpoints: () => readonly Counted[]) {
    this.#clock = clock;
    this.#endpoints = endpoints;
  }

  /** Records that an endpoint is attached or detached now. */
  note(): void {
    this.#untilMs = this.#clock.monotonicMs() + churnLimits.churnWindowMs;
  }

  /** Minimum delay of a dump for a notification that arrives now. */
  get delayMs(): number {
    if (this.#clock.monotonicMs() >= this.#untilMs) return 0;
    // The addresses behind a router have a route each, like endpoints of their own.
    const count = this.#endpoints().reduce(
      (sum, each) => sum + (each.nextHops ? each.addresses.length : 1),
      0,
    );
    return Math.min(churnLimits.churnDelayMaxMs, count * churnLimits.churnDelayPerEndpointMs);
  }
}
