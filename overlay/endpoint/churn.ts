/**
 * Spares the listeners of the kernel the notifications that follow attachments and detachments.
 *
 * Linux notifies of Heddle's own changes like of any other. Listeners skip the entries that come and go with a container's
 * link. The work that remains may grow with the endpoints, so while endpoints come and go, listeners wait in proportion to
 * their number. It then takes the same share of a core on a full node as on an empty one. A foreign change during that time is
 * noticed that much later.
 */
import { cidrFirst, hostCidr, type Ip } from "../../base/addr/index.ts";
import type { Clock } from "../../base/clock/index.ts";
import type { EntryChange, KernelEvent } from "../../kernel/index.ts";
import { routeProtocol } from "../entry/ownership.ts";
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

/** True for IPv6's link-local addresses, and for the gateways of containers. It compares text, because each pass asks for each link. */
export function isOfEveryLink(address: Ip): boolean {
  return address.startsWith("fe80:") || address.startsWith("169.254.1.");
}

/** True for an entry that Linux or an attachment puts on a container's link, and that means nothing beyond its link. */
export function comesWithLink(change: EntryChange): boolean {
  if (change.kind === "address") return isOfEveryLink(change.address.ip);
  if (change.kind !== "route") return change.kind !== "rule";
  const { to, protocol } = change.route;
  return protocol === routeProtocol ? to === hostCidr(cidrFirst(to)) : isOfEveryLink(cidrFirst(to));
}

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

  /** True if the event has no change of the host's own addresses and routes. Its links may still have changed. */
  isOfLinks(event: KernelEvent): boolean {
    return event.kind === "changed" && event.unlisted.size === 0 && event.entries.every(comesWithLink);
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
