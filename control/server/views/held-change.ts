/**
 * Holds back the writes of a change of policies that takes several transactions, so that the `fabric` view gets them as
 * one update (registry/policy/policy-change.ts). If the server that writes the change dies, this one finishes it.
 */
import type { Clock, Timer } from "../../../base/clock/index.ts";
import {
  type CommittedChange,
  clusterPoliciesPrefix,
  committedChangeKey,
  loadPolicyChange,
  networkPoliciesPrefix,
} from "../../../registry/index.ts";
import { parseRecord, type Store, type StoreEvent } from "../../../store/index.ts";

/** Time without progress after which another server finishes a large change of policies. */
export const policyChangeTakeoverMs = 3000;

export class HeldChange {
  readonly #store: Store;
  readonly #clock: Clock;
  #change: CommittedChange | undefined;
  readonly #events = new Map<string, StoreEvent>();
  #takeover: Timer | undefined;

  constructor(store: Store, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
  }

  /** Returns the events that the view gets now, for the events of one revision. */
  pass(events: readonly StoreEvent[]): readonly StoreEvent[] {
    const mark = events.find((event) => keyOf(event) === committedChangeKey);
    if (mark?.kind === "delete") {
      const held = [...this.#events.values()];
      this.reset();
      return [...held, ...events];
    }
    if (mark) {
      this.#change = parseRecord(mark.item);
      this.#armTakeover();
    }
    return this.#change ? events.filter((event) => !this.#holds(event)) : events;
  }

  /** Forgets the change, because the view is closed or loaded again. */
  reset(): void {
    this.#change = undefined;
    this.#events.clear();
    this.#takeover?.cancel();
  }

  #holds(event: StoreEvent): boolean {
    const key = keyOf(event);
    const isPolicy = key.startsWith(networkPoliciesPrefix) || key.startsWith(clusterPoliciesPrefix);
    if (!isPolicy && !Object.hasOwn(this.#change?.labels ?? {}, key)) return false;
    this.#events.set(key, event);
    this.#armTakeover();
    return true;
  }

  #armTakeover(): void {
    this.#takeover?.cancel();
    this.#takeover = this.#clock.setTimer(policyChangeTakeoverMs, () => {
      // A failure is only retried here, because `heddle status` already reports a failing store.
      loadPolicyChange()
        .then(({ finishPolicyChange }) => finishPolicyChange(this.#store))
        .catch(() => this.#change && this.#armTakeover());
    });
  }
}

export function keyOf(event: StoreEvent): string {
  return event.kind === "put" ? event.item.key : event.key;
}
