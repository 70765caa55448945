/**
 * Keeps room in the node's conntrack table: it follows the number of entries, and refuses the new connections of the networks
 * that crowding.ts chooses. It never deletes an entry.
 *
 * Cost: two small files of /proc per second, and more often while the table grows fast. The table is read only at a level and
 * during a refusal, and then only its first entries. Linux lists it in the order of a keyed hash, so these are a fair sample.
 */
import { counter, gauge, type Metric } from "../../api/index.ts";
import { type Clock, Runner } from "../../base/clock/index.ts";
import type { Advice, Problem } from "../../base/problems/index.ts";
import type { Log } from "../../daemon/process/index.ts";
import type { Kernel } from "../../kernel/index.ts";
import type { CrowdedTable, FabricNetwork } from "../../overlay/index.ts";
import { type Crowding, judged, nextLevel, relieved, type TableUse, uncrowded } from "./crowding.ts";
import { holdersOf, type SampledHolder } from "./holders.ts";
import { conntrackLimits } from "./limits.ts";
import {
  adviceForTenant,
  conntrackFinding,
  type RefusedNetwork,
  refusalProblem,
  type TableSize,
} from "./problems.ts";

const intervalMs = 1000;
const shortestIntervalMs = 50;

export interface TableGuardOptions {
  readonly kernel: Pick<Kernel, "addresses" | "sampleFlows">;
  readonly table: Pick<CrowdedTable, "refuse">;
  readonly size: () => TableSize;
  readonly networks: () => readonly FabricNetwork[];
  readonly clock: Clock;
  readonly log: Pick<Log, "info" | "warn">;
  /** True if an earlier agent has left a refusal in the kernel. */
  readonly inherits: boolean;
}

export class TableGuard {
  readonly #options: TableGuardOptions;
  readonly #runner: Runner;
  #state: Crowding = uncrowded;
  #previous: { readonly used: number; readonly atMs: number } | undefined;
  #sampledAtMs = Number.NEGATIVE_INFINITY;
  #holders: ReadonlyMap<string | undefined, SampledHolder> = new Map();
  /** The networks that the kernel refuses. */
  #refused: readonly RefusedNetwork[] = [];
  #refusals = 0;
  #inherits: boolean;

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
  close(): Promise<void> {
    return this.#runner.close();
  }

  problems(): Problem[] {
    const size = this.#options.size();
    const refusals = this.#refused.map((network) => refusalProblem(network, size.max));
    const finding = conntrackFinding(size);
    const isExplained = finding?.code === "conntrack-filling" && refusals.length > 0;
    return finding && !isExplained ? [...refusals, finding] : refusals;
  }

  /** Returns the problem of a network whose new connections the node refuses. */
  refusalOf(name: string | undefined, isForTenant = false): Advice | undefined {
    const network = this.#refused.find((each) => each.name === name);
    return (
      network && (isForTenant ? adviceForTenant(network) : refusalProblem(network, this.#options.size().max))
    );
  }

  tenantProblems() {
    return this.#refused.flatMap((network) =>
      network.tenant === undefined
        ? []
        : { tenant: network.tenant, code: "conntrack-refusing" as const, ...adviceForTenant(network) },
    );
  }

  metrics(): Metric[] {
    return [
      gauge(
        "heddle.conntrack.refused",
        "1 for each network whose new connections the node refuses, because it fills the conntrack table",
        this.#refused.map(({ name }) => ({ value: 1, labels: { network: name } })),
      ),
      counter(
        "heddle.conntrack.refusals",
        "Times that the node began to refuse a network, because it filled the conntrack table",
        this.#refusals,
      ),
    ];
  }

  async #pass(): Promise<void> {
    const nowMs = this.#options.clock.monotonicMs();
    const use = this.#read(nowMs);
    this.#state = relieved(this.#state, use, nowMs);
    const isAtLevel = use.max > 0 && use.used >= nextLevel(this.#state, use);
    const isSampleOld = nowMs - this.#sampledAtMs >= conntrackLimits.conntrackHoldMs;
    if (isAtLevel || (this.#state.refused.size > 0 && isSampleOld)) await this.#judge(use, nowMs);
    this.#inherits = false;
    await this.#apply();
    // At least four readings precede the next level.
    const dueMs = (nextLevel(this.#state, use) - use.used) / use.growthPerMs / 4;
    if (use.max > 0 && dueMs < intervalMs) this.#runner.requestIn(Math.max(dueMs, shortestIntervalMs));
  }

  #read(nowMs: number): TableUse {
    const size = this.#options.size();
    const { used, atMs } = this.#previous ?? { used: size.used, atMs: nowMs };
    // Only the second reading shows how fast the table grows.
    if (!this.#previous) this.#runner.requestIn(shortestIntervalMs);
    this.#previous = { used: size.used, atMs: nowMs };
    const measured = Math.max(0, size.used - used) / Math.max(nowMs - atMs, shortestIntervalMs);
    // The highest growth lowers the first level to that of the release, down to which an inherited refusal must last.
    return { ...size, growthPerMs: this.#inherits ? size.max : measured };
  }

  async #judge(use: TableUse, nowMs: number): Promise<void> {
    const { kernel, networks } = this.#options;
    const hostAddresses = new Set((await kernel.addresses()).map(({ ip }) => ip));
    const sample = (await kernel.sampleFlows?.(conntrackLimits.conntrackSampleMax)) ?? [];
    this.#holders = holdersOf(sample, use.used, networks(), hostAddresses);
    this.#sampledAtMs = nowMs;
    this.#state = judged(this.#state, use, this.#holders, nowMs);
  }

  async #apply(): Promise<void> {
    const { table, networks, log } = this.#options;
    const chosen = networks().filter(({ name }) => this.#state.refused.has(name));
    await table.refuse(chosen, networks(), conntrackLimits.conntrackRefusalMs);
    for (const { name } of this.#refused)
      if (!chosen.some((each) => each.name === name))
        log.info({ network: name }, "the network may open connections again");
    this.#refused = chosen.map(({ name, tenant }) => {
      // The busiest address stays that of the start, because each change of a problem is reported and stored.
      const known = this.#refused.find((each) => each.name === name);
      if (known) return known;
      this.#refusals++;
      log.warn(
        { network: name },
        "the network fills the connection tracking table; refusing its new connections",
      );
      return { name, tenant, busiest: this.#holders.get(name)?.busiest };
    });
  }
}
