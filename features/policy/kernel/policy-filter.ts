/**
 * Designs the packet filter of network policies at each change, and hands it to its keeper. Passes run one at a time.
 *
 * Learned addresses are written between passes, in transactions of their own, so a DNS answer costs no design of the table.
 *
 * Nothing here removes the table when the agent ends, so that the policies outlive a crash and a restart.
 */
import type { Ip } from "../../../base/addr/index.ts";
import type { Clock, Timer } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import { Listeners } from "../../../base/listeners/index.ts";
import {
  type KernelFailure,
  type Listings,
  problemOf,
  TableKeeper,
  type TableKernel,
} from "../../../overlay/index.ts";
import { declared } from "../declared.ts";
import { FilterDesigner } from "./design-filter.ts";
import { isAuditChain, isRestricting } from "./endpoint-chain.ts";
import { EndpointSets } from "./endpoint-sets.ts";
import type { FilterInput, LearnedAddress } from "./filter-input.ts";
import { filterTables } from "./filter-parts.ts";
import { type Direction, type FilterTable, open, type PolicyRefusal } from "./filter-table.ts";
import { LearnedSets, type Lifetimes, timedElements } from "./learned-sets.ts";
import { hasRules, hasSameChains, portNumbers, selectionNumbers } from "./listed-numbers.ts";

/** Delay before refused rules of network policies are tried again. */
export const filterRetryMs = 2000;

export interface PolicyFilterOptions {
  readonly kernel: TableKernel;
  readonly clock: Clock;
  /** The current state, read at the start of each pass. */
  readonly input: () => FilterInput;
}

export interface PolicyFilterStatus {
  /** A policy applies to a layer-2 network with containers on this node. */
  readonly hasSegments: boolean;
  readonly problem?: KernelFailure;
  /** Why refused packets are not recorded. They are refused anyway. */
  readonly recordingProblem?: KernelFailure;
}

export class PolicyFilter {
  readonly #options: PolicyFilterOptions;
  #designer = new FilterDesigner();
  readonly #learned: LearnedSets;
  readonly #endpointSets = new EndpointSets();
  readonly #keeper: TableKeeper;
  #isStopped = false;
  /** Undefined before the first pass. Without `table`, the kernel has none. */
  #applied: { readonly table: FilterTable | undefined } | undefined;
  /** Set before `#applied`, because samples can arrive before the nft that starts them has ended. */
  #arrivingRefusals: FilterTable["refusals"] | undefined;
  /** Another program has changed the kernel's tables, and no pass has begun to repair them. */
  #isDamaged = false;
  readonly #repairs = new Listeners();
  #running: Promise<void> = Promise.resolve();
  #next: Promise<void> | undefined;
  #retry: Timer | undefined;
  #problem: KernelFailure | undefined;

  constructor(options: PolicyFilterOptions) {
    this.#options = options;
    this.#learned = new LearnedSets(options.clock);
    this.#keeper = new TableKeeper({
      kernel: options.kernel,
      tables: Object.values(declared.tables),
      isFrequent: true,
    });
  }

  get status(): PolicyFilterStatus {
    const table = this.#applied?.table;
    const { recordingProblem } = this.#keeper;
    return {
      hasSegments: table?.segments !== undefined,
      ...(this.#problem && { problem: this.#problem }),
      ...(table && recordingProblem && { recordingProblem }),
    };
  }

  /** The policies that refuse packets, by the mark of those packets. */
  get refusals(): ReadonlyMap<number, PolicyRefusal> {
    const applied = this.#applied?.table?.refusals ?? new Map();
    const arriving = this.#arrivingRefusals;
    return !arriving || arriving === applied ? applied : new Map([...applied, ...arriving]);
  }

  /** Whether the kernel's table restricts an address of this node. */
  restricts(direction: Direction, ip: Ip): boolean {
    return isRestricting(this.#chainOf(direction, ip));
  }

  /** Whether the kernel's table records what policies in audit mode would refuse for an address of this node. */
  audits(direction: Direction, ip: Ip): boolean {
    return isAuditChain(this.#chainOf(direction, ip));
  }

  /**
   * Resolves when the kernel admits these addresses for the rules that match their names. `learned` of the input must
   * already have them. It never rejects: the status reports a failure, and the next pass loads them.
   */
  learn(addresses: readonly LearnedAddress[]): Promise<void> {
    // A waiting pass may open a container whose labels have just arrived.
    const mayGetRules = this.#next !== undefined && this.#designer.usesDns;
    if (!mayGetRules && !addresses.some(({ source }) => this.#learned.has(source))) return Promise.resolve();
    return this.#writeLearned(() => this.#learned.add(addresses));
  }

  /** Like `learn`, but removes the addresses that `learned` no longer has for these sources. */
  forget(sources: readonly Ip[]): Promise<void> {
    if (!sources.some((source) => this.#learned.has(source))) return Promise.resolve();
    return this.#writeLearned(() => {
      const { additions, removals } = this.#learned.reread(sources);
      return new Map([...additions, ...removals]);
    });
  }

  /** Calls the listener when the kernel has the rules again after they were missing, also before this process began. */
  onRepaired(listener: () => void): () => void {
    return this.#repairs.add(listener);
  }

  /** Starts to repair changes by other programs. */
  follow(): void {
    this.#keeper.follow(this.#options.clock, () => {
      this.#isDamaged = true;
      // The status reports a failure, and the pass has scheduled another.
      return this.update().catch(() => undefined);
    });
  }

  /**
   * Resolves when the kernel has the state of this moment or a later one. Calls during a pass share the next one.
   * @throws KERNEL_NFT_REFUSED, KERNEL_NFT_MISSING, KERNEL_NFT_TIMEOUT; it is tried again later
   */
  update(): Promise<void> {
    if (this.#next) return this.#next;
    const next = this.#running.then(() => {
      this.#next = undefined;
      return this.#pass();
    });
    this.#next = next;
    this.#running = next.catch(() => undefined);
    return next;
  }

  /** Leaves the table in the kernel. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#retry?.cancel();
    await Promise.all([this.#keeper.close(), this.#running]);
    this.#retry?.cancel();
  }

  #chainOf(direction: Direction, ip: Ip): string {
    return this.#applied?.table?.[direction].verdicts.get(ip) ?? open;
  }

  /** `changes` runs when no pass does, so its numbers are those of the kernel's table. */
  #writeLearned(changes: () => Lifetimes): Promise<void> {
    this.#running = this.#running.then(async () => {
      // Queries must not repeat a pass that keeps failing.
      if (this.#problem || this.#isStopped) return;
      await this.#renew(changes()).catch(() => this.#pass().catch(() => undefined));
    });
    return this.#running;
  }

  async #renew(lifetimes: Lifetimes): Promise<void> {
    for (const [family, elements] of timedElements(lifetimes))
      await this.#keeper.renew(declared.tables.packets, `names${family}`, elements);
  }

  async #pass(): Promise<void> {
    this.#retry?.cancel();
    let isRepair = this.#isDamaged;
    this.#isDamaged = false;
    let table: FilterTable | undefined;
    let forgotten: Lifetimes = new Map();
    try {
      await this.#keeper.apply(async (found) => {
        // Another program's change may have preceded its notification.
        isRepair ||= found !== undefined && !hasRules(found) && (!this.#applied || !!this.#applied.table);
        const input = this.#options.input();
        table = this.#design(input, found);
        this.#arrivingRefusals = table?.refusals;
        const isWhole = found !== undefined || !this.#applied?.table || !table;
        const { additions, removals } = this.#learned.follow(
          table?.named ?? new Map(),
          input.learned,
          isWhole,
        );
        forgotten = removals;
        if (isWhole)
          return filterTables(
            table,
            [...additions].map(([element, ms]) => `${element} timeout ${ms / 1000}s`),
            this.#endpointSets,
          );
        await this.#renew(additions);
        return filterTables(table, [], this.#endpointSets);
      });
      await this.#renew(forgotten);
      this.#applied = { table };
      this.#problem = undefined;
      if (table && isRepair) this.#repairs.notify();
    } catch (error) {
      this.#isDamaged ||= isRepair;
      this.#problem = problemOf(`nft table ${declared.tables.packets.name}`, error);
      if (!this.#isStopped)
        this.#retry = this.#options.clock.setTimer(filterRetryMs, () =>
          detach(
            "repair the policies' rules",
            this.update().catch(() => undefined),
          ),
        );
      throw error;
    }
  }

  /** Numbers the selections anew if the kernel has other chains, whose numbers may mean something else. */
  #design(input: FilterInput, found: Listings | undefined): FilterTable | undefined {
    if (!found?.size) return this.#designer.design(input);
    const ports = portNumbers(found);
    this.#designer.portNumbers = ports;
    const table = this.#designer.design(input);
    if (hasSameChains(found, filterTables(table))) return table;
    this.#designer = new FilterDesigner(selectionNumbers(found));
    this.#designer.portNumbers = ports;
    return this.#designer.design(input);
  }
}
