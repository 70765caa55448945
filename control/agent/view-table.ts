/**
 * The views to which the agent is subscribed. Handles of the same view share one mirror, and the last to close ends the
 * subscription. Views outlive connections: on a new connection each one requests the changes that it missed.
 */
import type { Clock } from "../../base/clock/index.ts";
import { detach } from "../../base/defects/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { type ControlClientLimits, controlServerLimits } from "../limits.ts";
import type { Subscribe, Unsubscribe, ViewUpdate } from "../proto/gen/fabric_pb.ts";
import { isSavedAtOnce } from "../view-items.ts";
import { decodeError } from "../wire-error.ts";
import type { ServerWelcome } from "./client-contract.ts";
import type { ViewCache } from "./view-cache.ts";
import { MirroredView, type ViewHandle } from "./view-handle.ts";

type Message<T> = Omit<T, "$typeName" | "$unknown">;

export type ViewRequest =
  | { readonly case: "subscribe"; readonly value: Message<Subscribe> }
  | { readonly case: "unsubscribe"; readonly value: Message<Unsubscribe> };

export interface ViewTableOptions {
  readonly clock: Clock;
  readonly limits: ControlClientLimits;
  /** Keeps every view that has content. */
  readonly cache: ViewCache | undefined;
  readonly onFailure: (action: string, error: unknown) => void;
}

export class ViewTable {
  /** Each tenant adds `viewsPerTenant` to the limit. */
  tenantCount = 0;
  readonly #options: ViewTableOptions;
  readonly #views = new Map<string, MirroredView>();
  /** Unused views that the cache has yet to save or remove. */
  readonly #caching = new Map<string, Promise<void>>();
  #send: ((request: ViewRequest) => void) | undefined;
  #storeId: string | undefined;
  #contactAtMs = 0;
  #stampedAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: ViewTableOptions) {
    this.#options = options;
  }

  get size(): number {
    return this.#views.size;
  }

  /** @throws CONTROL_LIMIT */
  open(name: string): ViewHandle {
    const { limits, clock, cache, onFailure } = this.#options;
    let view = this.#views.get(name);
    if (!view) {
      const max = limits.viewsMax + this.tenantCount * controlServerLimits.viewsPerTenant;
      if (this.#views.size >= max) throw limitReached(name, max);
      view = new MirroredView(name, clock, {
        cache,
        saveDelayMs: isSavedAtOnce(name) ? 0 : limits.viewSaveDelayMs,
        onFailure,
        restoreAfter: this.#caching.get(name),
        onUnused: (unused, cached) => this.#drop(unused, cached),
        onRestored: (restored) => {
          if (this.#storeId !== undefined) restored.enterStore(this.#storeId);
        },
        contactAtMs: () => this.#contactAtMs,
      });
      this.#views.set(name, view);
      const opened = view;
      detach(
        "subscribe to a view",
        view.restored.then(() => this.#subscribe(opened)),
      );
    }
    return view.handle();
  }

  connected({ storeId }: Pick<ServerWelcome, "storeId">, send: (request: ViewRequest) => void): void {
    this.#send = send;
    this.#storeId = storeId;
    for (const view of this.#views.values()) {
      view.enterStore(storeId);
      if (view.isRestored) this.#subscribe(view);
    }
  }

  disconnected(): void {
    this.#send = undefined;
    for (const view of this.#views.values()) view.lost();
  }

  /** Returns a function that tells whether one of the views that are open now still waits for its content. */
  behind(): () => boolean {
    const behind = [...this.#views.values()].filter((view) => view.isBehind);
    return () => behind.some((view) => view.isBehind);
  }

  /** Records contact with the server: every view in sync is current. */
  recordContact(): void {
    const { clock, cache, limits, onFailure } = this.#options;
    this.#contactAtMs = clock.monotonicMs();
    if (!cache || this.#contactAtMs - this.#stampedAtMs < limits.viewStampMs) return;
    this.#stampedAtMs = this.#contactAtMs;
    cache
      .recordContact(clock.wallMs())
      .catch((error: unknown) => onFailure("save the time of the last contact with a server", error));
  }

  receive(update: ViewUpdate): void {
    const view = this.#views.get(update.view);
    if (!view) return;
    if (update.body.case === "refused") {
      const unread = new FabricError(
        "CONTROL_PROTOCOL",
        `subscribe to view "${view.name}": the server rejected the request; install the same release on agent and server`,
      );
      const error = decodeError(update.body.value) ?? unread;
      const isTemporary = error.code.startsWith("STORE_");
      view.refused(error, !isTemporary);
      if (isTemporary) this.#subscribeLater(view);
      return;
    }
    if (view.receive(update) === "diverged") this.#subscribe(view);
  }

  async close(): Promise<void> {
    await Promise.all([...[...this.#views.values()].map((view) => view.close()), ...this.#caching.values()]);
    this.#views.clear();
  }

  #subscribe(view: MirroredView): void {
    if (this.#views.get(view.name) !== view) return;
    const { revision, digest } = view.resumePosition();
    this.#send?.({ case: "subscribe", value: { view: view.name, revision: BigInt(revision), digest } });
  }

  /** Subscribes again later, because the server's store did not respond; a new connection does so anyway. */
  #subscribeLater(view: MirroredView): void {
    const { clock, limits } = this.#options;
    const send = this.#send;
    clock.setTimer(limits.viewRetryMs, () => {
      if (send && this.#send === send) this.#subscribe(view);
    });
  }

  #drop(view: MirroredView, cached: Promise<void> | undefined): void {
    if (this.#views.get(view.name) !== view) return;
    this.#views.delete(view.name);
    if (cached) this.#awaitCache(view.name, cached);
    this.#send?.({ case: "unsubscribe", value: { view: view.name } });
  }

  #awaitCache(name: string, cached: Promise<void>): void {
    const done = cached.finally(() => {
      if (this.#caching.get(name) === done) this.#caching.delete(name);
    });
    this.#caching.set(name, done);
  }
}

function limitReached(name: string, max: number): FabricError {
  return new FabricError(
    "CONTROL_LIMIT",
    `subscribe to view "${name}": ${max} views are already open; raise limits.agent-views here and on the servers`,
    {
      details: { limit: "viewsMax", max },
    },
  );
}
