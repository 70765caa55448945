/**
 * Links between datacenters on one server. `exporter/` serves this datacenter's exports,
 * and `importer/` keeps copies of the exports of others. The importer is loaded with the first link or failover record.
 *
 * Always holds: neither the start nor a read waits for another datacenter, except a consistent read.
 */

import { detach } from "../../base/defects/index.ts";
import { Listeners } from "../../base/listeners/index.ts";
import { type Datacenters, Failback, failoverTargets } from "../../registry/index.ts";
import { SharedRound } from "../../store/index.ts";
import { Exporter } from "./exporter/exporter.ts";
import { type FederationContext, type FederationOptions, federationTopics } from "./federation-context.ts";
import { FederationRecords } from "./federation-records.ts";
import type { Importer } from "./importer/importer.ts";
import type { Link } from "./importer/link.ts";
import { linkLimits } from "./limits.ts";
import { LinkStore } from "./link-store.ts";

export class Federation implements Datacenters {
  readonly exporter: Exporter;
  readonly linkStore: LinkStore;
  readonly failback: Failback;
  readonly #context: FederationContext;
  readonly #ending: AbortController;
  readonly #listeners = new Listeners<[topics: readonly string[]]>();
  readonly #reconciliations = new SharedRound(() => this.#reconcile());
  #importer: Importer | undefined;
  /** The summaries that were last announced, as JSON. */
  #announced = "";

  /** @throws STORE_UNAVAILABLE */
  static async open(options: FederationOptions): Promise<Federation> {
    const ending = new AbortController();
    const records = await FederationRecords.open(options.store, options.clock, ending.signal);
    const federation = new Federation(
      { ...options, records, limits: { ...linkLimits, ...options.limits } },
      ending,
    );
    await federation.#reconciliations.join();
    return federation;
  }

  private constructor(context: FederationContext, ending: AbortController) {
    this.#context = context;
    this.#ending = ending;
    this.exporter = new Exporter(context);
    this.linkStore = new LinkStore(context, () => this.#reconciliations.join().then(() => this.linked()));
    this.failback = new Failback(context.clock, () => this.#announce([federationTopics.failover]));
    context.records.onChange(() => detach("update the links to datacenters", this.#reconciliations.join()));
  }

  linked(): readonly Link[] {
    return this.#importer?.links() ?? [];
  }

  find(name: string): Link | undefined {
    return this.#importer?.find(name.toLowerCase());
  }

  /** Service → its `heddle-failover`, also after its last instance is gone. */
  failoverPolicies(): ReadonlyMap<string, string> {
    return new Map([...this.#context.records.failovers].map(([name, { policy }]) => [name, policy]));
  }

  /** Returns failover targets of running services that are malformed or name no link, as `service: target`. */
  skippedTargets(max = this.#context.limits.leftOutShownMax): readonly string[] {
    const { records, registry } = this.#context;
    const own = registry.datacenter.toLowerCase();
    const linked = [...records.links.keys()];
    return [...records.failovers]
      .filter(([, { goneAtMs }]) => goneAtMs === undefined)
      .flatMap(([name, { policy }]) =>
        failoverTargets(policy, own, linked).skipped.map((entry) => `${name}: ${entry}`),
      )
      .slice(0, max);
  }

  /** Calls the listener with the `federationTopics` of each change. */
  onChange(listener: (topics: readonly string[]) => void): void {
    this.#listeners.add(listener);
  }

  close(): void {
    this.#ending.abort();
    this.#importer?.close();
    this.exporter.close();
    this.failback.close();
  }

  /** Never rejects: it retries by itself. */
  async #reconcile(): Promise<void> {
    const { records, clock, limits, log } = this.#context;
    if (this.#ending.signal.aborted) return;
    try {
      if (records.links.size + records.failovers.size > 0) this.#importer ??= await this.#openImporter();
    } catch (error) {
      log({ kind: "linkUpdateFailed", error });
      clock.setTimer(limits.linkRangesMs, () =>
        detach("update the links to datacenters", this.#reconciliations.join()),
      );
    }
    if (this.#ending.signal.aborted) this.#importer?.close();
    else this.#importer?.reconcile();
    this.#announce([federationTopics.list]);
  }

  async #openImporter(): Promise<Importer> {
    const { Importer } = await import("./importer/importer.ts");
    return Importer.open(this.#context, {
      changed: ({ name }, topics) => {
        if (topics) this.#announce([...topics].map((topic) => federationTopics.of(name, topic)));
        else this.#announce([federationTopics.of(name), federationTopics.failover]);
        this.#announceSummaries();
      },
      measured: () => this.#announceSummaries(),
    });
  }

  #announceSummaries(): void {
    const summaries = JSON.stringify(this.linked().map((link) => link.summary()));
    if (summaries !== this.#announced) this.#announce([federationTopics.list]);
    this.#announced = summaries;
  }

  #announce(topics: readonly string[]): void {
    this.#listeners.notify(topics);
  }
}
