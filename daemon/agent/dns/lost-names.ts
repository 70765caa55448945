/**
 * Finds the services and containers that had an address on this node, have none now, and that clients keep asking for.
 * A name that this node has never known may be a typing error or belong to an upstream server, so it does not count.
 *
 * Negative answers are never cached, so every such question arrives here. Cost: one map operation per lookup.
 */
import type { Clock } from "../../../base/clock/index.ts";
import { parseContainerService } from "../../../registry/index.ts";
import { observationLimits, reportLimits } from "../../process/limits.ts";
import type { LostName } from "../../process/status/shares.ts";

/** Lookups that follow each other this closely belong to one question. */
const oneQuestionMs = 5;

interface Asked {
  readonly sinceMs: number;
  readonly firstMs: number;
  readonly lastMs: number;
}

export class LostNames {
  readonly #clock: Clock;
  /** Names in the catalog, the one that was found longest ago first. */
  readonly #known = new Set<string>();
  /** The known names that clients have asked for in vain. */
  readonly #asked = new Map<string, Asked>();

  #previous: { readonly service: string; readonly isFound: boolean; readonly atMs: number } | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** @param service in lower case; for a container, its name in the catalog */
  exists(service: string): void {
    this.#known.delete(service);
    this.#known.add(service);
    if (this.#known.size > observationLimits.knownNamesMax) {
      const [oldest = ""] = this.#known;
      this.#known.delete(oldest);
      this.#asked.delete(oldest);
    }
    this.#asked.delete(service);
  }

  found(service: string): void {
    this.exists(service);
    const sibling = this.#siblingBefore(service, true);
    if (sibling) this.#asked.delete(sibling.service);
  }

  /** @param isKnown the name is no typing error, even if this node has never found it */
  missed(service: string, isKnown = this.#known.has(service)): void {
    if (!isKnown || this.#siblingBefore(service, false)?.isFound) return;
    const nowMs = this.#clock.monotonicMs();
    const { sinceMs = this.#clock.wallMs(), firstMs = nowMs } = this.#asked.get(service) ?? {};
    if (this.#asked.has(service) || this.#asked.size < observationLimits.askedNamesMax)
      this.#asked.set(service, { sinceMs, firstMs, lastMs: nowMs });
  }

  list(): LostName[] {
    const { lostAfterMs, lostShownMs, lostForgottenMs } = observationLimits;
    const nowMs = this.#clock.monotonicMs();
    for (const [service, { lastMs }] of this.#asked)
      if (nowMs - lastMs > lostForgottenMs) this.#asked.delete(service);
    return [...this.#asked]
      .filter(([, { firstMs, lastMs }]) => lastMs - firstMs >= lostAfterMs && nowMs - lastMs <= lostShownMs)
      .slice(0, reportLimits.reportItemsMax)
      .map(([name, { sinceMs }]) => ({ ...(parseContainerService(name) ?? { name }), sinceMs }));
  }

  /** A client in several networks looks for a container in each, and one answer is enough. Returns such a previous lookup. */
  #siblingBefore(service: string, isFound: boolean) {
    const previous = this.#previous;
    const atMs = this.#clock.monotonicMs();
    this.#previous = { service, isFound, atMs };
    if (!previous || previous.isFound === isFound || previous.service === service) return undefined;
    const name = parseContainerService(service)?.name;
    const isSame = name !== undefined && name === parseContainerService(previous.service)?.name;
    return isSame && atMs - previous.atMs <= oneQuestionMs ? previous : undefined;
  }
}
