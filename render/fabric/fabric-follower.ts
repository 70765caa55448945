/**
 * Follows queries, each by one event stream or blocking read of the HTTP API. Only datacenters and host names are polled.
 *
 * Invariant: a view is complete. After a disconnect, the previous view stays in use until the new stream has delivered all
 * of its items. Data that the token may not read is a failure, and never an empty view.
 */

import type { ApiClient } from "../../api/index.ts";
import { Backoff, type Clock, pause } from "../../base/clock/index.ts";
import { detach } from "../../base/defects/index.ts";
import { renderLimits } from "../limits.ts";
import { readEvents } from "./events.ts";
import { followHost, systemLookup } from "./follow-host.ts";
import { followLink } from "./follow-link.ts";
import { distinctQueries, type FederatedQuery, mayNotRead, type Query } from "./query.ts";
import { Reading, type View } from "./view.ts";

export interface FollowerOptions {
  readonly client: Pick<ApiClient, "download" | "json" | "exchange">;
  readonly clock: Clock;
  /** `loaded`: the first view of a query. */
  readonly onChange: (kind: "loaded" | "changed") => void;
  /** Called at each failure of the first failing query, and with undefined when all queries work again. */
  readonly onFailure: (error: unknown) => void;
}

type StreamedQuery = Exclude<Query, { readonly kind: "datacenters" | "linked" | "host" }>;

interface Followed {
  readonly stop: AbortController;
  view?: View;
  isFailing?: boolean;
  /** Name of the query's datacenter while it is unreachable. */
  unreachable?: string | undefined;
}

export class FabricFollower {
  readonly #options: FollowerOptions;
  readonly #followed = new Map<string, Followed>();
  #queries: readonly Query[] = [];
  #isCatalogPartial = false;

  constructor(options: FollowerOptions) {
    this.#options = options;
  }

  /** Complete views by the id of their query. */
  get views(): ReadonlyMap<string, View> {
    const complete = [...this.#followed].flatMap(([id, { view }]) => (view ? [[id, view] as const] : []));
    return new Map(complete);
  }

  /** Names of the datacenters whose views are not usable. */
  get unreachable(): ReadonlySet<string> {
    return new Set([...this.#followed.values()].flatMap(({ unreachable }) => unreachable ?? []));
  }

  /** Whether the token reads only some services, so that the view of all cannot answer for a single one. */
  get isCatalogPartial(): boolean {
    return this.#isCatalogPartial;
  }

  /** Follows these queries and no others. */
  follow(queries: readonly Query[]): void {
    this.#queries = queries;
    const desired = distinctQueries(queries, this.#isCatalogPartial);
    for (const [id, { stop }] of this.#followed) {
      if (desired.has(id)) continue;
      stop.abort();
      this.#followed.delete(id);
    }
    for (const [id, query] of desired) {
      if (this.#followed.has(id)) continue;
      const followed: Followed = { stop: new AbortController() };
      this.#followed.set(id, followed);
      detach("follow the fabric", this.#run(query, followed));
    }
  }

  close(): void {
    this.follow([]);
  }

  async #run(query: Query, followed: Followed): Promise<void> {
    const { clock, onFailure } = this.#options;
    const { signal } = followed.stop;
    const backoff = new Backoff(renderLimits.reconnectMinMs, renderLimits.reconnectMaxMs);
    const onComplete = () => {
      backoff.reset();
      followed.isFailing = false;
      if (!this.#firstFailing()) onFailure(undefined);
    };
    while (!signal.aborted) {
      try {
        if (query.kind === "datacenters") await this.#poll(followed, onComplete);
        else if (query.kind === "linked") await this.#link(query, followed, onComplete);
        else if (query.kind === "host") await this.#host(query.name, followed);
        else await this.#stream(query, followed, onComplete);
      } catch (error) {
        if (signal.aborted) return;
        followed.isFailing = true;
        // An outage breaks all queries, each with a message of its own.
        if (this.#firstFailing() === followed) onFailure(error);
      }
      await pause(clock, backoff.nextMs(), signal);
    }
  }

  #firstFailing(): Followed | undefined {
    return this.#followed.values().find(({ isFailing }) => isFailing);
  }

  #stream(query: StreamedQuery, followed: Followed, onComplete: () => void): Promise<void> {
    const { signal } = followed.stop;
    return this.#options.client.download(pathOf(query), async (body) => {
      const abort = () => body.destroy();
      signal.addEventListener("abort", abort, { once: true });
      if (signal.aborted) abort();
      try {
        const unreadable = String(body.headers["x-heddle-unreadable"] ?? "");
        if (query.kind === "keys" && unreadable)
          throw mayNotRead(`the key or prefix ${JSON.stringify(query.prefix)}`);
        if (unreadable.includes("service")) {
          if (query.kind === "service") throw mayNotRead(`service ${query.name}`);
          this.#isCatalogPartial = true;
          this.follow(this.#queries);
        }
        const reading = new Reading();
        for await (const events of readEvents(body)) {
          if (signal.aborted) return;
          for (const event of events) reading.apply(event);
          if (!reading.isComplete) continue;
          if (followed.view !== reading.items) {
            // A token may read only some nodes on purpose.
            if (unreadable.includes("node") && reading.items.size === 0) throw mayNotRead("the nodes");
            onComplete();
          }
          this.#update(followed, reading.items);
        }
      } finally {
        signal.removeEventListener("abort", abort);
        body.destroy();
      }
    });
  }

  #link(query: FederatedQuery, followed: Followed, onComplete: () => void): Promise<void> {
    const { client, clock } = this.#options;
    return followLink(query, {
      client,
      clock,
      signal: followed.stop.signal,
      onResult: (result) => {
        onComplete();
        followed.unreachable = result === "unreachable" ? query.datacenter : undefined;
        this.#update(followed, result === "unreachable" ? new Map() : result);
      },
    });
  }

  #host(name: string, followed: Followed): Promise<void> {
    return followHost(name, {
      clock: this.#options.clock,
      signal: followed.stop.signal,
      lookUp: systemLookup,
      onResult: (addresses) => this.#update(followed, new Map(addresses.map((each) => [each, each]))),
    });
  }

  async #poll(followed: Followed, onComplete: () => void): Promise<void> {
    const { client, clock } = this.#options;
    while (!followed.stop.signal.aborted) {
      const listed = await client.json<readonly string[]>("GET", "/v1/catalog/datacenters");
      // The API sorts links by round trip, which must not cause reloads.
      const names = [...listed.slice(0, 1), ...listed.slice(1).toSorted()];
      onComplete();
      if (!followed.view || [...followed.view.keys()].join("\n") !== names.join("\n"))
        this.#update(followed, new Map(names.map((name) => [name, name])));
      await clock.sleep(renderLimits.datacentersMs, followed.stop.signal);
    }
  }

  #update(followed: Followed, view: View): void {
    const kind = followed.view ? "changed" : "loaded";
    followed.view = view;
    if (!followed.stop.signal.aborted) this.#options.onChange(kind);
  }
}

function pathOf(query: StreamedQuery): string {
  const watch = "/v1/heddle/watch";
  switch (query.kind) {
    case "services":
    case "nodes":
      return `${watch}/${query.kind}`;
    case "service":
      return `${watch}/services/${encodeURIComponent(query.name)}`;
    case "keys":
      return `${watch}/kv/${encodeURIComponent(query.prefix)}`;
    default:
      return query satisfies never;
  }
}
