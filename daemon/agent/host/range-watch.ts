/**
 * Watches which parts of the fabric's pools this host uses itself (see shared-ranges.ts).
 *
 * An address of the host's connections is classified once, by the route to it, and the result is journaled. A client
 * that disconnects must be able to reconnect, which would fail if the fabric took its range meanwhile. Similarly, a
 * container that serves as the host's name server belongs to the fabric even while its route is missing.
 *
 * Cost: one dump of all routes per check. There is at most one check per `paceMs`, and one per `rangePollMs` for
 * connections and name servers, because the kernel does not report their changes.
 */

import { cidrContainsCidr } from "../../../base/addr/index.ts";
import { type Clock, Runner } from "../../../base/clock/index.ts";
import { forEachEvent } from "../../../base/defects/index.ts";
import { Listeners } from "../../../base/listeners/index.ts";
import {
  addressesInUse,
  isInside,
  isOfFabric,
  type NamedPools,
  type SharedRange,
  sharedRanges,
} from "../../../host/index.ts";
import type { UsedRange } from "../../../ipam/index.ts";
import type { Kernel, Route } from "../../../kernel/index.ts";
import type { EndpointChurn } from "../../../overlay/index.ts";
import type { Store } from "../../../store/index.ts";
import type { Log } from "../../process/log.ts";
import { readJson, writeJson } from "../node/agent-journal.ts";
import { hostChangeLimits } from "../node/limits.ts";

export interface RangeWatchOptions {
  readonly kernel: Pick<Kernel, "routes" | "links" | "events">;
  readonly journal: Store;
  readonly clock: Clock;
  readonly networks: () => Iterable<NamedPools>;
  readonly log: Pick<Log, "warn">;
  /** Default: the addresses of this host's connections. */
  readonly addresses?: () => readonly UsedRange[];
}

interface Judged extends UsedRange {
  readonly isOfFabric: boolean;
  readonly judgedAtMs: number;
}

const journalKey = "addresses-in-pools";
const paceMs = 5000;
/** Each pool adds a route to the dump, so a series of new networks gets a pause that grows with the routes. */
const pausePerRouteMs = 1;
const pauseMaxMs = 250;
const { rangePollMs, rangePeersMax, rangePeerMs } = hostChangeLimits;

export class RangeWatch {
  readonly #options: RangeWatchOptions;
  readonly #ending = new AbortController();
  readonly #listeners = new Listeners<[readonly SharedRange[]]>();
  readonly #routeListeners = new Listeners<[readonly Route[]]>();
  readonly #runner: Runner;
  #judged: readonly Judged[];
  #shared: readonly SharedRange[] = [];
  #pools = "";
  #pausedUntilMs = 0;

  static async open(options: RangeWatchOptions): Promise<RangeWatch> {
    return new RangeWatch(options, (await readJson<readonly Judged[]>(options.journal, journalKey)) ?? []);
  }

  private constructor(options: RangeWatchOptions, judged: readonly Judged[]) {
    const action = "check the address ranges that this host uses";
    this.#runner = new Runner({
      action,
      clock: options.clock,
      pass: () => this.#poll(),
      intervalMs: rangePollMs,
      onFailure: (error) => options.log.warn({ error }, action),
    });
    this.#options = options;
    this.#judged = judged;
  }

  /** The host's ranges that overlap with a pool. */
  get shared(): readonly SharedRange[] {
    return this.#shared;
  }

  /** Calls the listener when `shared` has changed. Returns a function that unsubscribes. */
  onChange(listener: (shared: readonly SharedRange[]) => void): () => void {
    return this.#listeners.add(listener);
  }

  /** Calls the listener with each dump of all routes. Returns a function that unsubscribes. */
  onRoutes(listener: (routes: readonly Route[]) => void): () => void {
    return this.#routeListeners.add(listener);
  }

  /** The ranges that the host keeps. It cannot reach containers in them. */
  get kept(): readonly SharedRange[] {
    return this.#shared.filter(isInside);
  }

  /** Watches until `close`. */
  follow(churn?: Pick<EndpointChurn, "delayMs" | "isOfLinks">): void {
    const events = this.#options.kernel.events(["address", "route"], this.#ending.signal);
    forEachEvent("watch the host's ranges", events, (event) => {
      if (!churn?.isOfLinks(event)) this.#runner.requestIn(Math.max(paceMs, churn?.delayMs ?? 0));
    });
    this.#runner.start();
  }

  /** Handles a change of the fabric: a new pool is checked immediately, unless a check has just run. */
  networksChanged(): void {
    if (this.#poolsNow() === this.#pools) return;
    this.#runner.requestIn(Math.max(0, this.#pausedUntilMs - this.#options.clock.monotonicMs()));
  }

  /** Checks the ranges now. Never rejects. */
  poll(): Promise<void> {
    this.#runner.request();
    return this.#runner.caughtUp();
  }

  close(): Promise<void> {
    this.#ending.abort();
    return this.#runner.close();
  }

  async #poll(): Promise<void> {
    const { kernel, clock, networks, addresses = addressesInUse } = this.#options;
    this.#pools = this.#poolsNow();
    if (this.#pools === "") return;
    const [routes, links] = await Promise.all([kernel.routes(), kernel.links()]);
    this.#pausedUntilMs = clock.monotonicMs() + Math.min(pauseMaxMs, routes.length * pausePerRouteMs);
    this.#routeListeners.notify(routes);
    await this.#judge(addresses(), routes);
    const foreign = this.#judged.filter((each) => !each.isOfFabric);
    const shared = sharedRanges(networks(), { routes, links, addresses: foreign });
    if (fingerprint(shared) === fingerprint(this.#shared)) return;
    this.#shared = shared;
    this.#listeners.notify(shared);
  }

  /** Classifies and journals addresses in pools, except plain connections to containers of the fabric. */
  async #judge(addresses: readonly UsedRange[], routes: readonly Route[]): Promise<void> {
    const { clock, journal, networks } = this.#options;
    const nowMs = clock.wallMs();
    const pools = [...networks()].flatMap((network) => network.pools);
    const isInPool = ({ cidr }: UsedRange) => pools.some((pool) => cidrContainsCidr(pool.cidr, cidr));
    const kept = this.#judged.filter((each) => nowMs - each.judgedAtMs < rangePeerMs && isInPool(each));
    const known = new Set(kept.map(({ cidr }) => cidr));
    const added = addresses
      .filter((each) => !known.has(each.cidr) && isInPool(each))
      .map((each) => ({ ...each, isOfFabric: isOfFabric(each.cidr, routes), judgedAtMs: nowMs }))
      .filter((each) => !(each.isOfFabric && each.kind === "peer"));
    if (added.length === 0 && kept.length === this.#judged.length) return;
    const judged = [...kept, ...added].slice(-rangePeersMax);
    await writeJson(journal, journalKey, judged);
    this.#judged = judged;
  }

  #poolsNow(): string {
    return [...this.#options.networks()].flatMap(({ pools }) => pools.map(({ cidr }) => cidr)).join();
  }
}

function fingerprint(ranges: readonly UsedRange[]): string {
  return ranges
    .map(({ cidr }) => cidr)
    .toSorted()
    .join();
}
