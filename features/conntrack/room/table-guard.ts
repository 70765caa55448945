/**
 * Keeps room in the node's conntrack table: it follows the number of entries, and refuses the kinds of new connections that
 * crowding.ts chooses. It never deletes an entry.
 *
 * Cost: two small files of /proc per second, and more often while the table grows fast. Only near the limit does each reading
 * also list the first entries of the table. Linux lists them in the order of a keyed hash, so these are a fair sample.
 *
 * The number includes expired entries until Linux collects them, and a listing does not. So no refusal begins, and none lasts,
 * before the kernel has walked the table and dropped those. The agent receives no entry of that walk.
 */
import { parseIp } from "../../../base/addr/index.ts";
import { type Clock, Runner } from "../../../base/clock/index.ts";
import { type Advice, type Problem, wordsOf } from "../../../base/problems/index.ts";
import type { Log } from "../../../daemon/process/index.ts";
import type { Kernel } from "../../../kernel/index.ts";
import type { CrowdedTable } from "../kernel/index.ts";
import { ConnectionKinds, type KindSources } from "./connection-kinds.ts";
import { type Crowding, headroom, isCrowded, judged, type TableUse, uncrowded } from "./crowding.ts";
import { holdersOf, type SampledHolder } from "./holders.ts";
import { conntrackLimits } from "./limits.ts";
import { conntrackFinding, type Refusal, type TableSize } from "./problems.ts";

const intervalMs = 1000;
const shortestIntervalMs = 50;
/** Maximum age of the last walk for a refusal to begin, and for one to last. */
const walkAgeMs = { begin: 1000, last: 5000 };
/** Matches no flow. */
const emptySearch = { filters: [{ family: 4, client: parseIp("255.255.255.255") }] } as const;

export interface TableGuardOptions {
  readonly kernel: Pick<Kernel, "addresses" | "sampleFlows" | "deleteFlows">;
  readonly table: Pick<CrowdedTable, "refuse" | "close">;
  readonly size: () => TableSize;
  /** Returns the state that the node has applied; undefined before the first one. */
  readonly applied: () => KindSources | undefined;
  readonly clock: Clock;
  readonly log: Pick<Log, "info" | "warn">;
  /** True if an earlier agent has left a refusal in the kernel. */
  readonly inherits: boolean;
}

export class TableGuard {
  readonly #options: TableGuardOptions;
  readonly #runner: Runner;
  #state: Crowding = uncrowded;
  /** The assured entries at the previous reading. Without a sample, all entries count as assured. */
  #previous: { readonly assured: number; readonly atMs: number } | undefined;
  /** The kinds at the last sample. */
  #kinds: ConnectionKinds | undefined;
  /** The kinds that the kernel refuses. */
  #refused: readonly Refusal[] = [];
  #refusals = 0;
  #inherits: boolean;
  #walkedAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: TableGuardOptions) {
    const { clock, log } = options;
    this.#options = options;
    this.#inherits = options.inherits;
    const action = "keep room in the connection tracking table";
    const onFailure = (error: unknown, failures: number) => {
      if (failures === 1) log.warn({ error }, action);
    };
    this.#runner = new Runner({ action, clock, intervalMs, onFailure, pass: () => this.#pass() });
    this.#runner.request();
  }

  /** A refusal stays in the kernel until its timeout, so that it covers a restart. */
  async close(): Promise<void> {
    await this.#runner.close();
    await this.#options.table.close();
  }

  problems(): Problem[] {
    const size = this.#options.size();
    const refusals = this.#refused.map((refusal) => this.#problemOf(refusal));
    const finding = conntrackFinding(size);
    const isExplained = finding?.code === "conntrack-filling" && refusals.length > 0;
    return finding && !isExplained ? [...refusals, finding] : refusals;
  }

  /** Returns the problem for which the node refuses a new connection. With `tenantOwns`, it answers a tenant. */
  refusalOf(client: string, server: string, tenantOwns?: (network: string) => boolean): Advice | undefined {
    const id = this.#kinds?.of(client, server)?.id;
    const refusal = this.#refused.find((each) => each.id === id);
    if (!refusal) return undefined;
    if (tenantOwns?.(refusal.network) === false) return undefined;
    return wordsOf(this.#problemOf(refusal, tenantOwns !== undefined));
  }

  tenantProblems(): Problem[] {
    const owned = this.#refused.filter(({ tenant }) => tenant !== undefined);
    return owned.map((refusal) => ({ ...this.#problemOf(refusal, true), tenant: refusal.tenant }));
  }

  /** A tenant learns nothing about the size of the table or its other users. */
  #problemOf(refusal: Refusal, isForTenant = false): Problem {
    const code = "conntrack-refusing";
    if (isForTenant) return { code, facts: { kind: "own", ...refusal } };
    return { code, facts: { kind: "node", ...refusal, max: this.#options.size().max } };
  }

  get refusedNetworks(): ReadonlySet<string> {
    return new Set(this.#refused.map(({ network }) => network));
  }

  /** The number of refusals that have begun. */
  get refusals(): number {
    return this.#refusals;
  }

  async #pass(): Promise<void> {
    const { kernel, clock, applied } = this.#options;
    const sources = applied();
    if (!sources) return;
    let reading = await this.#read(sources);
    const { refused } = reading.state;
    const ageMaxMs = refused.isSubsetOf(this.#state.refused) ? walkAgeMs.last : walkAgeMs.begin;
    if (refused.size > 0 && reading.nowMs - this.#walkedAtMs >= ageMaxMs) {
      await kernel.deleteFlows(() => false, emptySearch);
      this.#walkedAtMs = clock.monotonicMs();
      reading = await this.#read(sources);
    }
    const { state, use, holders, nowMs } = reading;
    const { assured, max } = use;
    this.#state = state;
    // Only the second reading shows how fast the table grows. At least four readings precede the next refusal.
    const dueMs = this.#previous ? headroom(this.#state, use) / use.growthPerMs / 4 : 0;
    this.#previous = { assured, atMs: nowMs };
    this.#inherits = false;
    await this.#apply(holders);
    if (max > 0 && dueMs < intervalMs) this.#runner.requestIn(Math.max(dueMs, shortestIntervalMs));
  }

  async #read(sources: KindSources) {
    const nowMs = this.#options.clock.monotonicMs();
    const { used, max } = this.#options.size();
    const holders = isCrowded(this.#state, this.#use(used, max, nowMs))
      ? await this.#sample(used, sources)
      : undefined;
    const assured = holders?.values().reduce((sum, { entries }) => sum + entries, 0) ?? used;
    const use = this.#use(assured, max, nowMs);
    return { state: holders ? judged(this.#state, use, holders) : uncrowded, use, holders, nowMs };
  }

  #use(assured: number, max: number, nowMs: number): TableUse {
    const previous = this.#previous ?? { assured, atMs: nowMs };
    const elapsedMs = Math.max(nowMs - previous.atMs, shortestIntervalMs);
    // The highest growth lowers the refusal level to that of the release, down to which an inherited refusal must last.
    const growthPerMs = this.#inherits ? max : Math.max(0, assured - previous.assured) / elapsedMs;
    return { assured, max, growthPerMs };
  }

  async #sample(used: number, sources: KindSources) {
    const { kernel } = this.#options;
    const hostAddresses = (await kernel.addresses()).map(({ ip }) => ip);
    const sample = (await kernel.sampleFlows?.(conntrackLimits.conntrackSampleMax)) ?? [];
    this.#kinds = new ConnectionKinds(sources, hostAddresses);
    return holdersOf(sample, used, this.#kinds);
  }

  async #apply(holders: ReadonlyMap<string | undefined, SampledHolder> | undefined): Promise<void> {
    const { table, log } = this.#options;
    const { all = [], fabric = { pools: [], nodes: [] } } = this.#kinds ?? {};
    const chosen = all.filter(({ id }) => this.#state.refused.has(id));
    await table.refuse(chosen, fabric, conntrackLimits.conntrackRefusalMs);
    for (const { id, network, direction } of this.#refused)
      if (!chosen.some((each) => each.id === id))
        log.info({ network, direction }, "the node accepts the network's new connections again");
    this.#refused = chosen.map(({ id, network, tenant, direction }) => {
      // The busiest address stays that of the start, because each change of a problem is reported and stored.
      const known = this.#refused.find((each) => each.id === id);
      if (known) return known;
      this.#refusals++;
      log.warn(
        { network, direction },
        "the network's connections fill the connection tracking table; refusing new ones",
      );
      return { id, network, tenant, direction, busiest: holders?.get(id)?.busiest };
    });
  }
}
