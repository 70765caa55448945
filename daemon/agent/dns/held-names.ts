/**
 * The names that tenants hold (registry/tenancy/name-holder.ts), for this node's DNS. A tenant's view opens at the first question
 * that could lead to the operator's service. It stays open and cached, so that it is there when the servers are out of reach.
 *
 * Always holds: while a tenant's names are unknown, such a question fails.
 */
import { type Clock, waitAtMost } from "../../../base/clock/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import type { TenantRecord } from "../../../base/tenancy/index.ts";
import type { ViewHandle } from "../../../control/index.ts";
import type { FabricNetworks, MaybePromise } from "../../../dns/index.ts";
import { heldNameLimits, heldNamesOf } from "../../../registry/index.ts";
import { type ViewCatalog, type ViewOpener, viewCatalogLimits } from "./view-catalog.ts";

export class HeldNames {
  readonly #opener: ViewOpener;
  readonly #clock: Clock;
  readonly #catalog: Pick<ViewCatalog, "announce">;
  readonly #views = new Map<string, ViewHandle>();
  /** By view, when this node last answered with an instance of each name; the oldest first. */
  readonly #used = new Map<string, Map<string, number>>();

  constructor(
    opener: ViewOpener,
    clock: Clock,
    catalog: Pick<ViewCatalog, "announce">,
    networks: Pick<FabricNetworks, "onChange" | "tenancy">,
  ) {
    this.#opener = opener;
    this.#clock = clock;
    this.#catalog = catalog;
    networks.onChange(() => {
      const current = new Set(networks.tenancy?.().tenants.values().map(heldNamesOf));
      for (const view of this.#views.keys()) if (!current.has(view)) this.#forget(view);
      for (const view of this.#used.keys()) if (!current.has(view)) this.#used.delete(view);
    });
  }

  /** The servers never learn of an instance that lives only while they are out of reach, but this node's clients know it. */
  noteUsed(tenant: TenantRecord, name: string): void {
    const used = this.#used.get(heldNamesOf(tenant)) ?? new Map<string, number>();
    used.delete(name);
    this.#used.set(heldNamesOf(tenant), used.set(name, this.#clock.monotonicMs()));
    if (used.size > heldNameLimits.unusedNamesMax) used.delete(used.keys().next().value ?? "");
  }

  /** @throws DAEMON_NAME_UNAVAILABLE */
  has(tenant: TenantRecord, name: string): MaybePromise<boolean> {
    const view = heldNamesOf(tenant);
    const usedAtMs = this.#used.get(view)?.get(name) ?? Number.NEGATIVE_INFINITY;
    if (this.#clock.monotonicMs() - usedAtMs < heldNameLimits.nameHoldMs) return true;
    const handle = this.#views.get(view) ?? this.#open(view);
    const isKnown = handle.ready && (handle.confirmed || !this.#opener.state.connected);
    return isKnown ? handle.items.has(name) : this.#afterFirstContent(handle, name);
  }

  async #afterFirstContent(handle: ViewHandle, name: string): Promise<boolean> {
    const { allowanceMs = 0, state } = this.#opener;
    const { firstAnswerMs, distantAnswerMs } = viewCatalogLimits;
    const giveUp = new AbortController();
    const content = (state.connected ? handle.whenConfirmed : handle.whenReady)(giveUp.signal).catch(
      () => undefined,
    );
    await waitAtMost(this.#clock, firstAnswerMs + Math.min(allowanceMs, distantAnswerMs), content);
    giveUp.abort();
    if (handle.ready) return handle.items.has(name);
    // A refused view stays empty, so the next question must ask the server again.
    if (this.#views.get(handle.view) === handle) this.#forget(handle.view);
    throw new FabricError(
      "DAEMON_NAME_UNAVAILABLE",
      `look up ${name}: no server has said whether its tenant holds this name; check \`heddle status\``,
    );
  }

  #open(view: string): ViewHandle {
    const handle = this.#opener.subscribe(view);
    handle.onChange(({ puts, deletes }) => {
      for (const name of [...puts.keys(), ...deletes]) this.#catalog.announce({ kind: "held", name });
    });
    this.#views.set(view, handle);
    return handle;
  }

  #forget(view: string): void {
    this.#views.get(view)?.forget();
    this.#views.delete(view);
  }
}
