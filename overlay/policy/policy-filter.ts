/**
 * Keeps the packet filter of network policies in the desired state. It sends the difference to the last table that the
 * kernel accepted. It lists the table and rewrites all of it when that is unknown: at start, after a failure, and when
 * another program changed the table.
 *
 * Learned addresses are written between passes, in transactions of their own, so a DNS answer costs no design of the table.
 *
 * Nothing here removes the table when the agent ends, so that the policies outlive a crash and a restart.
 */
import type { Ip } from "../../base/addr/index.ts";
import { type Clock, pause, type Timer } from "../../base/clock/index.ts";
import { detach, forEachEvent } from "../../base/defects/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import { Listeners } from "../../base/listeners/index.ts";
import type { Kernel, NftTopic } from "../../kernel/index.ts";
import { nftFamily } from "../entry/ownership.ts";
import { startRecording } from "../nft/refusals.ts";
import { type KernelFailure, problemOf } from "../problem.ts";
import { auditRecording } from "./audit-recording.ts";
import { FilterDesigner } from "./design-filter.ts";
import { isAuditChain, isRestricting } from "./endpoint-chain.ts";
import { changeFilter, createFilter, refillFilter } from "./filter-changes.ts";
import type { FilterInput, LearnedAddress } from "./filter-input.ts";
import {
  type Direction,
  directions,
  type FilterTable,
  open,
  type PolicyRefusal,
  policyTableName,
} from "./filter-table.ts";
import { LearnedSets } from "./learned-sets.ts";
import { frameTable, packetTable, removeTable, type Script, segmentFamily } from "./script.ts";
import { type Listings, numbersIn, takeOver } from "./take-over.ts";

const policyTopic: NftTopic = `nft ${nftFamily} ${policyTableName}`;
const segmentTopic: NftTopic = `nft ${segmentFamily} ${policyTableName}`;

/** Delay before refused rules of network policies are tried again. */
export const filterRetryMs = 2000;
/** Keeps a program that undoes each repair from causing a busy loop. */
const repairPauseMs = 200;
const noListings: Listings = new Map();

export interface PolicyFilterOptions {
  readonly kernel: Pick<Kernel, "nftApply" | "nftRenewElements" | "nftTable" | "events">;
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

interface Applied {
  /** Undefined: there is no table. */
  readonly table: FilterTable | undefined;
}

interface Design extends Applied {
  readonly learned: FilterInput["learned"];
}

export class PolicyFilter {
  readonly #options: PolicyFilterOptions;
  #designer = new FilterDesigner();
  readonly #learned: LearnedSets;
  readonly #stopped = new AbortController();
  #applied: Applied | undefined;
  /** Set before `#applied`, because samples can arrive before the nft that starts them has ended. */
  #refusals: FilterTable["refusals"] | undefined;
  /** The kernel's tables may differ from `#applied`. */
  #isStale = false;
  /** Another program has changed the kernel's tables, and no pass has begun to repair them. */
  #isDamaged = false;
  readonly #repairs = new Listeners();
  #running: Promise<void> = Promise.resolve();
  #next: Promise<void> | undefined;
  #retry: Timer | undefined;
  #problem: KernelFailure | undefined;
  #recordingProblem: KernelFailure | undefined;

  constructor(options: PolicyFilterOptions) {
    this.#options = options;
    this.#learned = new LearnedSets(options.clock);
  }

  get status(): PolicyFilterStatus {
    const table = this.#applied?.table;
    return {
      hasSegments: table?.segments !== undefined,
      ...(this.#problem && { problem: this.#problem }),
      ...(table && this.#recordingProblem && { recordingProblem: this.#recordingProblem }),
    };
  }

  /** The policies that refuse packets, by the mark of those packets. */
  get refusals(): ReadonlyMap<number, PolicyRefusal> {
    return this.#refusals ?? new Map();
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
    return this.#writeLearned(async () => {
      for (const [family, elements] of this.#learned.add(addresses)) {
        const set = { family: nftFamily, table: policyTableName, set: `names${family}` };
        await this.#options.kernel.nftRenewElements?.(set, elements);
      }
    });
  }

  /** Like `learn`, but removes the addresses that `learned` no longer has for these sources. */
  forget(sources: readonly Ip[]): Promise<void> {
    if (!sources.some((source) => this.#learned.has(source))) return Promise.resolve();
    return this.#writeLearned(() => {
      const { additions, removals } = this.#learned.reread(sources);
      return this.#applyEach([[...additions, ...removals]]);
    });
  }

  /** Calls the listener when the kernel has the rules again after they were missing, also before this process began. */
  onRepaired(listener: () => void): () => void {
    return this.#repairs.add(listener);
  }

  /** Starts to repair changes by other programs. */
  follow(): void {
    const events = this.#options.kernel.events([policyTopic, segmentTopic], this.#stopped.signal);
    forEachEvent("repair the rules of policies", events, () => this.#repair());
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
    this.#stopped.abort();
    this.#retry?.cancel();
    await this.#running;
    this.#retry?.cancel();
  }

  #chainOf(direction: Direction, ip: Ip): string {
    return this.#applied?.table?.[direction].verdicts.get(ip) ?? open;
  }

  /** `write` runs when no pass does, so its numbers are those of the kernel's table. */
  #writeLearned(write: () => Promise<void>): Promise<void> {
    this.#running = this.#running.then(async () => {
      // Queries must not repeat a pass that keeps failing.
      if (this.#problem || this.#stopped.signal.aborted) return;
      try {
        await write();
      } catch {
        this.#isStale = true;
        await this.#pass().catch(() => undefined);
      }
    });
    return this.#running;
  }

  async #repair(): Promise<void> {
    this.#isStale = true;
    this.#isDamaged = true;
    // The status reports a failure, and the pass has scheduled another.
    await this.update().catch(() => undefined);
    await pause(this.#options.clock, repairPauseMs, this.#stopped.signal);
  }

  async #pass(): Promise<void> {
    const { clock } = this.#options;
    this.#retry?.cancel();
    let isRepair = this.#isDamaged;
    this.#isDamaged = false;
    try {
      const before = this.#isStale ? undefined : this.#applied;
      this.#isStale = false;
      const design = this.#design();
      const changed = hasSameSegments(before?.table, design.table) ? before?.table : undefined;
      const isUnknown = !changed && (!before || before.table);
      const listings = isUnknown ? await this.#list() : noListings;
      isRepair ||= !this.#applied && listings !== undefined && !hasRules(listings.get(packetTable) ?? []);
      const table = await (changed ? this.#change(changed, design) : this.#rewrite(before, design, listings));
      this.#refusals = table?.refusals;
      if (table && isRepair) this.#repairs.notify();
      if (table) await this.#record(table, changed);
      this.#applied = { table };
      this.#problem = undefined;
    } catch (error) {
      this.#isStale = true;
      this.#isDamaged ||= isRepair;
      this.#problem = problemOf(`nft table ${policyTableName}`, error);
      if (!this.#stopped.signal.aborted)
        this.#retry = clock.setTimer(filterRetryMs, () =>
          detach(
            "repair the policies' rules",
            this.update().catch(() => undefined),
          ),
        );
      throw error;
    }
  }

  #apply(script: Script, isFrequent = false): Promise<void> {
    return this.#options.kernel.nftApply(`${script.join("\n")}\n`, { isFrequent });
  }

  async #applyEach(scripts: readonly Script[]): Promise<void> {
    for (const script of scripts) if (script.length > 0) await this.#apply(script, true);
  }

  /** Returns undefined if nft cannot list the tables, which are then replaced. An absent table costs no nft process. */
  async #list(): Promise<Listings | undefined> {
    const listings = new Map<string, readonly unknown[]>();
    try {
      for (const family of [nftFamily, segmentFamily]) {
        const listed = await this.#options.kernel.nftTable(family, policyTableName);
        if (listed) listings.set(`${family} ${policyTableName}`, listed);
      }
      return listings;
    } catch {
      return undefined;
    }
  }

  /** Returns false if the tables have to be replaced. */
  async #tryEach(scripts: readonly Script[]): Promise<boolean> {
    try {
      for (const script of scripts) if (script.length > 0) await this.#apply(script);
      return true;
    } catch {
      // Another program changed the table. Any other cause fails again, and is reported then.
      return false;
    }
  }

  #design(): Design {
    const facts = this.#options.input();
    return { table: this.#designer.design(facts), learned: facts.learned };
  }

  /** Returns the table that the kernel has afterwards, as `#rewrite` does. */
  async #change(before: FilterTable, { table = before, learned }: Design): Promise<FilterTable> {
    const { additions, removals } = this.#learned.follow(table.named, learned, false);
    await this.#applyEach([additions, ...changeFilter(before, table), removals]);
    return table;
  }

  /** Loads or removes the whole table. A table in `listings` is changed or removed in steps, so that no packet is lost. */
  async #rewrite(
    before: Applied | undefined,
    design: Design,
    listings: Listings | undefined,
  ): Promise<FilterTable | undefined> {
    const listed = listings?.size === 1 ? listings.get(packetTable) : undefined;
    const refill = listed && design.table && refillFilter(listed, design.table);
    const isTakeOver = listings !== undefined && listings.size > 0 && !refill;
    if (isTakeOver) this.#designer = new FilterDesigner(numbersIn(listings));
    const { table, learned } = isTakeOver ? this.#design() : design;
    const { additions } = this.#learned.follow(table?.named ?? new Map(), learned, true);
    if (!table && listings?.size === 0) return undefined;
    if (refill && (await this.#tryEach([[...refill, ...additions]]))) return table;
    const whole = table ? [...createFilter(table), ...additions] : [];
    const steps = isTakeOver ? takeOver(listings, whole) : undefined;
    if (!steps || !(await this.#tryEach(steps))) await this.#replace(before, table, whole);
    return table;
  }

  /** Fills the chains for counts and samples that `before` lacks. */
  async #record({ segments, refusals }: FilterTable, before: FilterTable | undefined): Promise<void> {
    const { kernel } = this.#options;
    if (!before)
      this.#recordingProblem =
        (await startRecording(kernel, packetTable)) ??
        (segments && (await startRecording(kernel, frameTable)));
    const marks: number[] = [];
    for (const [mark, { isAudit }] of refusals) if (isAudit && !before?.refusals.has(mark)) marks.push(mark);
    if (marks.length === 0) return;
    await this.#apply(auditRecording(marks), before !== undefined).catch((error: unknown) => {
      this.#recordingProblem ??= problemOf(`nft table ${policyTableName}`, error);
    });
  }

  async #replace(before: Applied | undefined, table: FilterTable | undefined, whole: Script): Promise<void> {
    const commands = [
      ...removeTable(packetTable),
      ...(table?.segments ? removeTable(frameTable) : []),
      ...whole,
    ];
    const hasLeftover = !table?.segments && (!before || before.table?.segments !== undefined);
    try {
      await this.#apply(hasLeftover ? [...removeTable(frameTable), ...commands] : commands);
    } catch (error) {
      if (!hasLeftover || !isFabricError(error, "KERNEL_NFT_REFUSED")) throw error;
      // A kernel without the family `bridge` has no such table to delete.
      await this.#apply(commands);
    }
  }
}

/** Without that, the base chains differ, and `changeFilter` cannot be used. */
function hasSameSegments(before: FilterTable | undefined, after: FilterTable | undefined): boolean {
  return (
    before !== undefined &&
    after !== undefined &&
    before.segments?.pools.join() === after.segments?.pools.join()
  );
}

/** False for a table that was deleted or flushed. */
function hasRules(listed: readonly unknown[]): boolean {
  const objects = listed as readonly { readonly rule?: { readonly chain?: string } }[];
  return directions.every((direction) => objects.some(({ rule }) => rule?.chain === direction));
}
