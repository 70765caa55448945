/**
 * The view subscriptions of one session. The server first compares the agent's content: equal content is confirmed in a
 * few bytes, older content continues with a delta, and anything else gets a snapshot.
 *
 * An agent may have seen a newer revision at another server. It then gets a response only when this server has caught
 * up with that revision (after at most `catchUpMs`), so its view does not go back.
 */
import type { Clock } from "../../../base/clock/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import type { ControlServerLimits } from "../../limits.ts";
import type { Subscribe } from "../../proto/gen/fabric_pb.ts";
import { isWireguardPeersView, wireguardPeersView } from "../../view-items.ts";
import { asFabricError } from "../../wire-error.ts";
import type { SendQueue } from "../session/send-queue.ts";
import type { SharedView, ViewListener } from "./shared-view.ts";
import { encodeRefused } from "./view-encoding.ts";
import type { ViewHub } from "./view-hub.ts";
import type { ViewFeed } from "./view-source.ts";

const viewNameMax = 512;

export class Subscriptions {
  readonly #hub: ViewHub;
  readonly #sendQueue: SendQueue;
  readonly #clock: Clock;
  readonly #limits: ControlServerLimits;
  readonly #subscriptions = new Map<string, Subscription>();

  constructor(hub: ViewHub, queue: SendQueue, clock: Clock, limits: ControlServerLimits) {
    this.#hub = hub;
    this.#sendQueue = queue;
    this.#clock = clock;
    this.#limits = limits;
  }

  get size(): number {
    return this.#subscriptions.size;
  }

  /** Starts or restarts the subscription to a view. Refusals are sent to the agent. */
  subscribe(request: Subscribe, node: string): void {
    const name = request.view;
    this.unsubscribe(name);
    const viewsPerAgentMax = this.#limits.viewsPerAgentMax + this.#hub.tenantViews;
    if (name.length > viewNameMax || this.#subscriptions.size >= viewsPerAgentMax) {
      this.#refuse(name.slice(0, viewNameMax), limitReached(viewsPerAgentMax));
      return;
    }
    if (isWireguardPeersView(name) && name !== wireguardPeersView(node)) {
      const why = `subscribe to view "${name}": it has the key of another node; subscribe to this node's own`;
      this.#refuse(name, new FabricError("CONTROL_VIEW_UNKNOWN", why));
      return;
    }
    const subscription = new Subscription(this.#sendQueue);
    this.#subscriptions.set(name, subscription);
    this.#begin(request, subscription).catch((error: unknown) => {
      if (this.#subscriptions.get(name) !== subscription) return;
      this.#subscriptions.delete(name);
      this.#refuse(name, asFabricError(error));
    });
  }

  unsubscribe(view: string): void {
    const subscription = this.#subscriptions.get(view);
    if (!subscription) return;
    this.#subscriptions.delete(view);
    subscription.end();
    if (subscription.view) this.#hub.release(view);
    this.#sendQueue.forget(view);
  }

  /** Queues all changes now. A view with many subscribers would notify this one only some turns later. */
  flush(): void {
    for (const subscription of this.#subscriptions.values()) subscription.changed();
  }

  close(): void {
    for (const view of [...this.#subscriptions.keys()]) this.unsubscribe(view);
  }

  async #begin({ view: name, revision, digest }: Subscribe, subscription: Subscription): Promise<void> {
    const { view, feed } = await this.#hub.acquire(name);
    if (subscription.isEnded) return this.#hub.release(name);
    subscription.view = view;
    if (Number(revision) > 0) await this.#caughtUp(feed, Number(revision), subscription);
    if (!subscription.isEnded) subscription.follow(view, view.locate(Number(revision), digest));
  }

  /** Resolves when the feed has reached the revision, or after a timeout. */
  async #caughtUp(feed: ViewFeed, revision: number, subscription: Subscription): Promise<void> {
    const waiting = new AbortController();
    subscription.waiting = waiting;
    const timer = this.#clock.setTimer(this.#limits.catchUpMs, () => waiting.abort());
    await feed.caughtUp(revision, waiting.signal).catch(() => undefined);
    timer.cancel();
    subscription.waiting = undefined;
  }

  #refuse(view: string, error: FabricError): void {
    this.#sendQueue.mark(view, () => encodeRefused(view, error));
  }
}

/** A server holds tens of thousands of these, so each is one object that keeps no closure. */
class Subscription implements ViewListener {
  isEnded = false;
  /** The view that this subscription has acquired; undefined while it is being opened. */
  view: SharedView | undefined;
  /** Aborts the wait for a revision; a server that is up to date never waits. */
  waiting: AbortController | undefined;
  readonly #sendQueue: SendQueue;
  #isFollowing = false;
  /** The change that the agent has; undefined if it needs a snapshot. */
  #sent: number | undefined;

  constructor(sendQueue: SendQueue) {
    this.#sendQueue = sendQueue;
  }

  /** Answers the agent, which has the change `located`, and then sends it every further change. */
  follow(view: SharedView, located: number | undefined): void {
    this.#sent = located;
    this.#isFollowing = true;
    this.#sendQueue.mark(view.name, () => this.#take(view) ?? view.unchanged());
    view.addListener(this);
  }

  /** Queues the changes that the agent lacks. */
  changed(): void {
    const { view } = this;
    if (!view || !this.#isFollowing || this.#sent === view.position) return;
    this.#sendQueue.mark(view.name, () => this.#take(view) ?? []);
  }

  end(): void {
    this.isEnded = true;
    this.waiting?.abort();
    this.view?.removeListener(this);
  }

  /** Returns undefined if the agent lacks nothing. */
  #take(view: SharedView): readonly Uint8Array[] | undefined {
    if (this.#sent === view.position) return undefined;
    const parts = view.updateFrom(this.#sent);
    this.#sent = view.position;
    return parts;
  }
}

function limitReached(max: number): FabricError {
  return new FabricError(
    "CONTROL_LIMIT",
    `subscribe to a view: the agent has ${max} views or the name exceeds ${viewNameMax} characters; close some, or raise limits.agent-views`,
    { details: { limit: "viewsPerAgentMax", max } },
  );
}
