/**
 * Designs the packet filter of network policies at each change, and hands it to its keeper. Passes run one at a time,
 * and each is short: a large change takes many (filter-loading.ts). A policy that the kernel refuses allows nothing (refused-policies.ts).
 *
 * Learned addresses are written between passes, in transactions of their own, so a DNS answer costs no design of the table.
 *
 * Nothing here removes the table when the agent ends, so that the policies outlive a crash and a restart.
 */
import type { Ip } from "../../../base/addr/index.ts";
import type { Clock, Timer } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import type { FabricError } from "../../../base/errors/index.ts";
import { Listeners } from "../../../base/listeners/index.ts";
import {
  type KernelFailure,
  type Listings,
  problemOf,
  TableKeeper,
  type TableKernel,
} from "../../../overlay/index.ts";
import type { NetworkPolicy } from "../../../policy/index.ts";
import { declared } from "../declared.ts";
import { type FilterDesign, FilterDesigner } from "./design-filter.ts";
import { isAuditChain, isRestricting } from "./endpoint-chain.ts";
import { EndpointSets } from "./endpoint-sets.ts";
import type { FilterInput, JointChange, LearnedAddress } from "./filter-input.ts";
import { filterTables } from "./filter-parts.ts";
import { type Direction, type FilterTable, open, type PolicyRefusal } from "./filter-table.ts";
import { LearnedSets, type Lifetimes, timedElements } from "./learned-sets.ts";
import { filterLimits } from "./limits.ts";
import { hasRules, hasSameChains, portNumbers, selectionNumbers } from "./listed-numbers.ts";
import type { PolicyChain } from "./policy-chain.ts";
import { findRefused } from "./refused-policies.ts";

/** Delay before refused rules of network policies are tried again. */
export const filterRetryMs = 2000;

const tableTitle = `nft table ${declared.tables.packets.name}`;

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
  readonly #designer = new FilterDesigner();
  readonly #learned: LearnedSets;
  readonly #endpointSets = new EndpointSets();
  readonly #keeper: TableKeeper;
  #isStopped = false;
  /** Undefined before the first pass. Without `table`, the kernel has none. */
  #applied: FilterDesign | undefined;
  /** Addresses of endpoints that wait in `admit`. */
  readonly #arriving = new Set<Ip>();
  /** The changes that wait in `switchTo`. */
  readonly #changes = new Set<JointChange>();
  readonly #refused = new Map<NetworkPolicy, FabricError>();
  #retrial: Timer | undefined;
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
    const problem = this.#problem ?? (this.#refusal && problemOf(tableTitle, this.#refusal));
    return {
      hasSegments: table?.segments !== undefined,
      ...(problem && { problem }),
      ...(table && recordingProblem && { recordingProblem }),
    };
  }

  /** The policies that an endpoint needs and the kernel does not accept, as NETWORK/NAME. */
  get refusedPolicies(): ReadonlySet<string> {
    return new Set(this.#applied?.failures.values().map(({ details }) => String(details["policy"])));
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
      return this.pass().catch(() => undefined);
    });
  }

  /**
   * Resolves when the kernel has the state of this moment or a later one. Calls during a pass share the next one.
   * @throws KERNEL_NFT_REFUSED, KERNEL_NFT_MISSING, KERNEL_NFT_TIMEOUT; it is tried again later
   */
  async update(): Promise<void> {
    await this.#passWhile(({ isLoading }) => isLoading && !this.#isStopped);
    if (this.#refusal) throw this.#refusal;
  }

  /** Like `update`, for an endpoint that has no interface yet. It waits only for the policies that select this endpoint. */
  async admit(ips: readonly Ip[]): Promise<void> {
    for (const ip of ips) this.#arriving.add(ip);
    try {
      await this.#passWhile(({ waiting }) => ips.some((ip) => waiting.has(ip)));
      const refusal = ips.map((ip) => this.#applied?.failures.get(ip)).find(Boolean);
      if (refusal) throw refusal;
    } finally {
      for (const ip of ips) this.#arriving.delete(ip);
    }
  }

  /**
   * Resolves when the kernel has switched to a change, which it does in one transaction. Call it in the turn in which the
   * input gets the change. @throws as `pass`; the next pass then writes the whole table at once
   */
  async switchTo(change: JointChange): Promise<void> {
    this.#changes.add(change);
    try {
      await this.#passWhile(({ unfinished }) => unfinished.has(change) && !this.#isStopped);
    } finally {
      this.#changes.delete(change);
    }
  }

  /** Like `update`, but endpoints keep their previous rules while large policies are missing. */
  pass(): Promise<void> {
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
    this.#retrial?.cancel();
  }

  /** Why an endpoint cannot get its rules. */
  get #refusal(): FabricError | undefined {
    return this.#applied?.failures.values().next().value;
  }

  async #passWhile(isUnfinished: (applied: FilterDesign) => boolean): Promise<void> {
    do await this.pass();
    while (this.#applied && isUnfinished(this.#applied));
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
    try {
      await this.#load().catch(async (error: unknown) => {
        const suspects = this.#designer
          .missingPolicies(this.#applied)
          .filter(({ policy }) => !this.#refused.has(policy));
        const refused = await this.#findRefused(suspects);
        if (refused.size === 0) throw error;
        for (const [policy, refusal] of refused) this.#refused.set(policy, refusal);
        await this.#load();
      });
      this.#problem = undefined;
    } catch (error) {
      this.#problem = problemOf(tableTitle, error);
      if (!this.#isStopped) this.#retry = this.#options.clock.setTimer(filterRetryMs, () => this.#continue());
      throw error;
    }
    if (this.#applied?.isLoading) this.#continue();
    if (this.#refused.size > 0 && !this.#isStopped)
      this.#retrial ??= this.#options.clock.setTimer(filterLimits.refusedPolicyRetryMs, () =>
        detach("try refused policies again", this.#tryRefused()),
      );
  }

  /** The status reports a failure, and the pass has scheduled another. */
  #continue(): void {
    if (!this.#isStopped)
      detach(
        "load the policies' rules",
        this.pass().catch(() => undefined),
      );
  }

  /** Runs beside the passes. */
  async #tryRefused(): Promise<void> {
    const tried = [...this.#refused.keys()];
    const suspects = this.#designer
      .missingPolicies(this.#applied)
      .filter(({ policy }) => this.#refused.has(policy));
    const refused = await this.#findRefused(suspects).finally(() => {
      this.#retrial = undefined;
    });
    for (const policy of tried) if (!refused.has(policy)) this.#refused.delete(policy);
    this.#continue();
  }

  #findRefused(suspects: readonly PolicyChain[]): ReturnType<typeof findRefused> {
    return findRefused(suspects, async (policies) => {
      for (const table of filterTables(this.#designer.trial(policies))) await this.#keeper.tryOut(table);
    });
  }

  async #load(): Promise<void> {
    let isRepair = this.#isDamaged;
    this.#isDamaged = false;
    let design: FilterDesign | undefined;
    let forgotten: Lifetimes = new Map();
    try {
      await this.#keeper.apply(async (found) => {
        // Another program's change may have preceded its notification.
        isRepair ||= found !== undefined && !hasRules(found) && (!this.#applied || !!this.#applied.table);
        const input = this.#options.input();
        design = this.#design(input, found);
        const { table } = design;
        this.#arrivingRefusals = table?.refusals;
        const isWhole = found !== undefined || !this.#applied?.table || !table;
        const { additions, removals } = this.#learned.follow(
          table?.named ?? new Map(),
          input.learned,
          isWhole,
        );
        forgotten = removals;
        if (!isWhole) await this.#renew(additions);
        const learned = isWhole
          ? [...additions].map(([element, ms]) => `${element} timeout ${ms / 1000}s`)
          : [];
        return filterTables(table, learned, this.#endpointSets);
      });
      await this.#renew(forgotten);
    } catch (error) {
      this.#isDamaged ||= isRepair;
      throw error;
    }
    this.#applied = design;
    if (design?.table && isRepair) this.#repairs.notify();
  }

  /** Numbers the selections anew if the kernel has other chains, whose numbers may mean something else. */
  #design(input: FilterInput, found: Listings | undefined): FilterDesign {
    const facts = {
      loaded: this.#applied,
      isWhole: found !== undefined,
      arriving: this.#arriving,
      changes: this.#changes,
      refused: this.#refused,
    };
    if (!found?.size) return this.#designer.design(input, facts);
    const ports = portNumbers(found);
    this.#designer.portNumbers = ports;
    const design = this.#designer.design(input, facts);
    if (hasSameChains(found, filterTables(design.table))) return design;
    this.#designer.renumber(selectionNumbers(found));
    this.#designer.portNumbers = ports;
    return this.#designer.design(input, facts);
  }
}
