/**
 * The subscription to the members of one group, and whether they are complete. Servers add the progress of all nodes to
 * the view while a policy names the group (control/server/views/group-progress.ts).
 *
 * When the last policy of a group has gone, its members leave. A node that was disconnected may learn that before it
 * switches to the new policies, so the members of that moment stay for `formerSelectorMs`.
 */
import type { Clock, Timer } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import {
  type ControlClient,
  type GroupProgressItem,
  groupProgressKey,
  type ServiceViewItem,
  type ViewHandle,
} from "../../../control/index.ts";
import { peerGroupService } from "../../../registry/index.ts";
import { policyChangeLimits } from "./limits.ts";

export interface GroupViewOptions {
  readonly client: Pick<ControlClient, "subscribe">;
  readonly clock: Clock;
  /** Called when the members or `isComplete` may have changed. */
  readonly onChange: () => void;
}

export class GroupView {
  readonly #options: GroupViewOptions;
  readonly #handle: ViewHandle;
  readonly #timers: { former?: Timer } = {};
  /** The members at the last change at which a policy named the group. */
  #named: readonly ServiceViewItem[] | undefined;
  #isComplete = false;
  #isClosed = false;
  readonly #openedAtMs: number;

  /** @throws CONTROL_LIMIT */
  constructor(group: string, options: GroupViewOptions) {
    this.#options = options;
    this.#openedAtMs = options.clock.monotonicMs();
    this.#handle = options.client.subscribe(`service/${peerGroupService(group)}`);
    this.#handle.onChange(() => this.#changed());
    // Content that is empty, or equal to the cache, is no change.
    detach(
      "follow the members of a selector",
      this.#handle.whenConfirmed().then(
        () => this.#confirmed(),
        () => undefined,
      ),
    );
  }

  get items(): Iterable<ServiceViewItem> {
    const items = this.#handle.items.values() as Iterable<ServiceViewItem>;
    return this.#named && !this.progress ? new Set([...items, ...this.#named]) : items;
  }

  get progress(): GroupProgressItem | undefined {
    return this.#handle.items.get(groupProgressKey) as GroupProgressItem | undefined;
  }

  /** A server has sent the members in this process. */
  get isConfirmed(): boolean {
    return this.#handle.confirmed;
  }

  /** No node is awaited that reports its members.  */
  get isReported(): boolean {
    if (this.#isComplete || !this.isConfirmed) return this.#isComplete;
    return this.progress?.awaited.length === 0;
  }

  /** Stays true, because nodes keep their members current from then on. */
  get isComplete(): boolean {
    this.#noteCompletion();
    return this.#isComplete;
  }

  get isOverdue(): boolean {
    return this.#options.clock.monotonicMs() - this.#openedAtMs >= policyChangeLimits.policyChangeWaitMs;
  }

  /** `keepsCache`: the next process will need the group. */
  close(keepsCache: boolean): void {
    this.#isClosed = true;
    for (const timer of Object.values(this.#timers)) timer.cancel();
    if (keepsCache) this.#handle.close();
    else this.#handle.forget();
  }

  #confirmed(): void {
    if (this.#isClosed) return;
    this.#changed();
  }

  #changed(): void {
    const { clock, onChange } = this.#options;
    if (this.progress) {
      this.#named = [...(this.#handle.items.values() as Iterable<ServiceViewItem>)];
      this.#timers.former?.cancel();
      delete this.#timers.former;
    } else if (this.#named)
      this.#timers.former ??= clock.setTimer(policyChangeLimits.formerSelectorMs, () => {
        this.#named = undefined;
        onChange();
      });
    // Noted now, because a restarted server starts to count again.
    this.#noteCompletion();
    onChange();
  }

  #noteCompletion(): void {
    this.#isComplete ||= this.isReported;
  }
}
