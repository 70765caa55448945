/** The record of one run of a module: which data it read, and what was missing. */
import type { Instance } from "../author.ts";
import { type Query, queryId } from "../fabric/query.ts";
import type { InstanceItem, View } from "../fabric/view.ts";

/** Instances that a service had when it last had a healthy one, by its name and options. */
export type LastInstances = Readonly<Record<string, readonly Instance[]>>;

export interface FabricData {
  readonly views: ReadonlyMap<string, View>;
  readonly last: LastInstances;
  /** Datacenters whose links are down. */
  readonly unreachable?: ReadonlySet<string>;
  /** The view of all services lacks those that the token may not read. */
  readonly isCatalogPartial?: boolean;
}

export class Reads {
  readonly queries: Query[] = [];
  /** Sentences about data without which no file is written; empty if the result is complete. */
  readonly missing = new Set<string>();
  /** Names of services without a healthy instance, for which the last ones were returned. */
  readonly kept = new Set<string>();
  /** Datacenters that were asked for and have no working link. */
  readonly unreachable = new Set<string>();
  /** Sentences for the log, such as those about instances that were left out. */
  readonly warnings = new Set<string>();
  /** Host names whose addresses were read. */
  readonly hosts = new Set<string>();
  readonly last: Record<string, readonly Instance[]> = {};
  /** True if a view has not arrived yet. */
  isLoading = false;
  readonly #data: FabricData;
  #byService: ReadonlyMap<string, readonly InstanceItem[]> | undefined;

  constructor(data: FabricData) {
    this.#data = data;
  }

  /** Returns undefined, and records `what` as missing, until the view has arrived. */
  view<T>(query: Query, what: string): readonly T[] | undefined {
    this.queries.push(query);
    const { views, isCatalogPartial } = this.#data;
    const view = views.get(queryId(query));
    if (view) return [...view.values()] as unknown as readonly T[];
    const all = views.get("services") as ReadonlyMap<string, InstanceItem> | undefined;
    if (all && query.kind === "service" && !isCatalogPartial) {
      // Grouped once, because a module may ask for each of thousands of services.
      this.#byService ??= Map.groupBy(all.values(), ({ name }) => name.toLowerCase());
      return (this.#byService.get(query.name.toLowerCase()) ?? []) as unknown as readonly T[];
    }
    this.isLoading = true;
    this.missing.add(what);
    return undefined;
  }

  /** Returns this datacenter first. */
  datacenters(): readonly string[] | undefined {
    return this.view({ kind: "datacenters" }, "the datacenters");
  }
}

/** Compares by code units, which gives the same order on every host. */
export function compare(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}
