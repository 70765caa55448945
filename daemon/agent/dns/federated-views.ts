/**
 * Linked datacenters on an agent, from the views of its own server. An agent never connects to another datacenter.
 * The list of links is always open; remote names are opened and released like local ones.
 */
import type { Clock } from "../../../base/clock/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import {
  datacenterViews,
  type LinkSummary,
  type RemoteViewItem,
  type ViewHandle,
} from "../../../control/index.ts";
import {
  type CatalogChange,
  type FederatedCatalog,
  failbackDue,
  type MaybePromise,
  type Remote,
  remoteChange,
} from "../../../dns/index.ts";
import { Failback } from "../../../registry/index.ts";
import { instancesOf, nodeOf, type ViewItems } from "../../process/view-answers.ts";

export interface FederatedViewsOptions {
  /** The view `datacenters`. */
  readonly list: ViewHandle;
  readonly clock: Clock;
  readonly read: <T>(view: string, change: CatalogChange, read: (items: ViewItems) => T) => MaybePromise<T>;
  readonly announce: (change: CatalogChange) => void;
}

export class FederatedViews {
  readonly catalog: FederatedCatalog;
  readonly #options: FederatedViewsOptions;
  #names: readonly string[];

  constructor(options: FederatedViewsOptions) {
    const { list, clock, announce } = options;
    this.#options = options;
    this.#names = this.summaries().map(({ name }) => name);
    this.catalog = {
      names: () => this.#names,
      service: (name, datacenter) => this.#read(datacenter, "service", name, instancesOf),
      node: (name, datacenter) => this.#read(datacenter, "node", name, nodeOf),
      lastPolicy: (service) => list.items.get(datacenterViews.failoverItems + service) as string | undefined,
      failback: new Failback(clock, () => announce(failbackDue)),
    };
    list.onChange(() => {
      const previous = this.#names.toSorted().join();
      this.#names = this.summaries().map(({ name }) => name);
      // A new order or policy must not drop the cached responses of local names.
      announce(this.#names.toSorted().join() !== previous ? { kind: "all" } : failbackDue);
    });
  }

  summaries(): readonly LinkSummary[] {
    return (this.#options.list.items.get(datacenterViews.linksItem) ?? []) as readonly LinkSummary[];
  }

  close(): void {
    this.catalog.failback.close();
    this.#options.list.close();
  }

  #read<T>(
    datacenter: string,
    kind: "service" | "node",
    name: string,
    read: (items: ViewItems) => T,
  ): MaybePromise<Remote<T>> {
    const change = remoteChange(datacenter, kind, name);
    return this.#options.read(datacenterViews.remote + change.name, change, (items) => {
      const link = items.get(datacenterViews.linkItem) as RemoteViewItem | undefined;
      if (!link) {
        throw new FabricError(
          "DAEMON_NAME_UNAVAILABLE",
          `look up ${kind} ${name}: datacenter ${datacenter} is unreachable; check \`heddle link ls\``,
        );
      }
      return {
        ...link,
        found: read(new Map([...items].filter(([key]) => key !== datacenterViews.linkItem))),
      };
    });
  }
}
