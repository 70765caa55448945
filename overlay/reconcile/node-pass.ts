/**
 * One pass over a node: observe, plan, apply. Between passes it keeps:
 * - the caches of paths and design
 * - the contents of the nftables table. Listing it starts a process, so a pass lists it only when the pass is
 *   thorough or another program changed the table. A table loaded here counts as known.
 * - the time since which each host end has had no endpoint
 * - the tables as read and the design, so that a change of rulesets or settings needs no new dump, and a single lost
 *   entry returns before the next pass
 *
 * Between planning and applying, nothing is awaited except saving original settings, and only when there are
 * new ones. So a plan is never applied to endpoints that have changed since.
 */
import type { Clock } from "../../clock/index.ts";
import {
  describeOperation,
  type EntryChange,
  type Kernel,
  type KernelOperation,
  type KernelTopic,
} from "../../kernel/index.ts";
import type { NodeDesired, PublishedPort } from "../desired.ts";
import { type EntryTable, entryOperation, nftFamily, nftTableName, nftTopic } from "../entry/index.ts";
import { type HostState, type HostStateJournal, observeSysctls, planPurge, remember } from "../host/index.ts";
import { canonicalTable, deleteTable, type NftObject, nodeTable, replaceTable } from "../nft/index.ts";
import {
  kernelHasIpv6,
  type NodeObserved,
  observe,
  PathCache,
  type TablesObserved,
} from "../observed/index.ts";
import type { DirectCandidate, PathProber } from "../path/index.ts";
import { DesignCache, orphanLinks, planDesign } from "../plan/index.ts";
import { policyTableName, segmentFamily } from "../policy/index.ts";
import { type Problem, problemOf } from "../problem.ts";
import { servicesTableName } from "../services/index.ts";
import type { Attachments } from "./attachments.ts";
import { brokenEntries, isUndoneByRepair, type LastPass } from "./quick-repair.ts";
import { UserChain } from "./user-chain.ts";

export interface NodePlan {
  readonly operations: readonly KernelOperation[];
  /** The operations in ip(8) syntax, one per line. */
  readonly words: readonly string[];
  /** The nftables transaction, as libnftables-json(5) commands; absent when the table needs no change. */
  readonly ruleset?: readonly unknown[];
  readonly problems: readonly Problem[];
  /** Another node is reached by VXLAN. */
  readonly usesVxlan: boolean;
}

export interface PassResult extends Omit<NodePlan, "words"> {
  /** This kernel has IPv6. */
  readonly hasIpv6: boolean;
  /** Operations that Linux refused; the next passes retry them. */
  readonly refused: readonly Problem[];
}

interface Planned extends Omit<NodePlan, "words"> {
  readonly hasIpv6: boolean;
  readonly candidates: readonly DirectCandidate[];
  readonly desiredEntries: EntryTable;
}

export interface NodePassOptions {
  readonly kernel: Kernel;
  readonly clock: Clock;
  readonly journal: HostStateJournal;
  readonly attachments: Attachments;
  readonly provenWays: () => NodeObserved["proven"];
  /** Called with the paths found by a pass, after its plan was applied. */
  readonly onPlanned: (...planned: Parameters<PathProber["follow"]>) => void;
  /** Time without an endpoint after which a host end is deleted. */
  readonly orphanGraceMs: number;
}

/** The desired entries beside those of the kernel. */
export interface Comparison extends Pick<TablesObserved, "links" | "addresses"> {
  readonly self: NodeDesired["self"];
  readonly published: readonly PublishedPort[];
  readonly desired: EntryTable;
  readonly kernel: EntryTable;
  readonly problems: readonly Problem[];
}

/** What a pass has read, and for which desired state. */
interface KnownTables {
  readonly read: TablesObserved;
  readonly desired: NodeDesired;
}

const emptyState: HostState = { sysctls: [] };

export class NodePass {
  readonly #options: NodePassOptions;
  readonly #paths = new PathCache();
  readonly #designs = new DesignCache();
  readonly #orphanSinceMs = new Map<number, number>();
  /** Canonical text of the table, empty for none; undefined when unknown. */
  #table: string | undefined;
  /** Contents of the table before its last replacement. */
  #replaced: string | undefined;
  /** How this version of nft lists a table, where that differs from the form that Heddle writes. */
  #spelling: { readonly listed: string; readonly written: string } | undefined;
  /** The next pass must list the table. */
  #isTableStale = true;
  #isUserChainStale = true;
  /** Number of attachments and detachments at the last pass. */
  #calls: number | undefined;
  readonly #userChain: UserChain;
  #last: LastPass | undefined;
  /** The tables, as long as nothing has changed them since the last pass. */
  #tables: KnownTables | undefined;

  constructor(options: NodePassOptions) {
    this.#options = options;
    this.#userChain = new UserChain(options.kernel);
  }

  /** True if the next pass for this desired state needs no dump. */
  isLight(desired: NodeDesired | undefined): boolean {
    return this.#tables !== undefined && this.#tables.desired === desired && this.#hasSameEndpoints;
  }

  get #hasSameEndpoints(): boolean {
    return this.#calls !== undefined && this.#calls === this.#options.attachments.calls;
  }

  /** Notes changes in the kernel that `putBack` does not get. */
  changed(topics: ReadonlySet<KernelTopic>): void {
    for (const topic of topics)
      if (topic === nftTopic) this.#isTableStale = true;
      else if (topic.startsWith("nft ")) this.#isUserChainStale = true;
      else if (topic !== "sysctl") this.#tables = undefined;
  }

  /** Puts back the entries that these changes removed or replaced. Returns the operations and the refused ones. */
  async putBack(
    changes: readonly EntryChange[],
  ): Promise<{ readonly done: number; readonly refused: number }> {
    const last = this.#last;
    if (!last || !changes.every((change) => isUndoneByRepair(last, change))) this.#tables = undefined;
    const broken = last ? brokenEntries(last, changes, this.#hasSameEndpoints) : [];
    if (broken.length === 0) return { done: 0, refused: 0 };
    const errors = await this.#options.kernel.apply(broken.map((entry) => entryOperation("put", entry)));
    const refused = errors.filter((error) => error !== undefined).length;
    if (refused > 0) this.#tables = undefined;
    return { done: broken.length, refused };
  }

  /** Observes and plans, without changing anything. */
  async dryRun(desired: NodeDesired): Promise<NodePlan> {
    const unread = await this.#lookAtTable();
    const state = (await this.#options.journal.load()) ?? emptyState;
    const observed = await this.#observe(desired, state);
    const {
      candidates: _candidates,
      hasIpv6: _hasIpv6,
      desiredEntries: _desiredEntries,
      ...plan
    } = this.#plan(desired, observed);
    const words = wordsOf(plan.operations, observed);
    return { ...plan, words, problems: [...unread, ...plan.problems] };
  }

  /** Reads the tables and changes nothing. */
  async compare(desired: NodeDesired): Promise<Comparison> {
    const state = (await this.#options.journal.load()) ?? emptyState;
    const observed = await this.#observe(desired, state);
    const { desiredEntries, problems } = this.#plan(desired, observed);
    const { links, addresses, entries } = observed;
    const { self, published = [] } = desired;
    return { self, published, desired: desiredEntries, kernel: entries, problems, links, addresses };
  }

  /** A thorough pass always lists the nftables. */
  async run(desired: NodeDesired, thorough: boolean): Promise<PassResult> {
    const { journal, attachments } = this.#options;
    const state = (await journal.load()) ?? emptyState;
    const unread = await this.#lookAtTable(thorough);
    const known = !thorough && this.isLight(desired) ? this.#tables : undefined;
    this.#calls = attachments.calls;
    const observed = await this.#observe(desired, state, known);
    this.#tables = { read: observed, desired };
    let plan = this.#plan(desired, observed);
    const next = remember(state, plan.operations, observed);
    if (next !== state) {
      await journal.save(next);
      plan = this.#plan(desired, observed);
    }
    if (plan.operations.some(({ op }) => op !== "sysctl.put")) this.#tables = undefined;
    const entries = await attachments.whileApplying(() => this.#apply(plan.operations, observed));
    const makes = nodeTable(desired);
    const before = this.#table;
    const refused = [...entries, ...unread, ...(await this.#load(plan.ruleset, makes))];
    if (plan.ruleset && before !== this.#table) await this.#learnSpelling(before);
    this.#last = { desired: plan.desiredEntries, links: observed.links };
    this.#options.onPlanned(desired.self, plan.candidates, observed.links);
    return { ...plan, problems: [...plan.problems, ...refused], refused };
  }

  /** Removes everything, continues after a failure, and returns what could not be undone. */
  async purge(): Promise<NodePlan> {
    const { observed, ...plan } = await this.#planPurge();
    const problems = await this.#apply(plan.operations, observed);
    const left = [...plan.problems, ...problems, ...(await this.#load(plan.ruleset, []))];
    if (left.length === 0) await this.#options.journal.save(emptyState);
    return { ...plan, problems: left };
  }

  /** Returns the plan of a purge without applying it. */
  async dryPurge(): Promise<NodePlan> {
    const { observed: _observed, ...plan } = await this.#planPurge();
    return plan;
  }

  async #planPurge(): Promise<NodePlan & { readonly observed: Pick<NodeObserved, "links"> }> {
    const state = (await this.#options.journal.load()) ?? emptyState;
    const problems = await this.#lookAtTable();
    const observed = await observe(this.#options.kernel, { remotes: [] }, this.#paths);
    const operations = planPurge(state, observed, { keepsForwarding: this.#userChain.isThere });
    const ruleset = [
      ...(this.#table ? deleteTable() : []),
      ...((await this.#hasTable(nftFamily, servicesTableName)) ? deleteTable(servicesTableName) : []),
      ...((await this.#hasTable(segmentFamily, policyTableName))
        ? deleteTable(policyTableName, segmentFamily)
        : []),
      ...deleteTable(policyTableName),
      ...this.#userChain.removal,
    ];
    const words = wordsOf(operations, observed);
    return { operations, words, ruleset, problems, usesVxlan: false, observed };
  }

  /** Reads only the links, which have settings of their own, if the tables are `known`. */
  async #observe(desired: NodeDesired, state: HostState, known?: KnownTables): Promise<NodeObserved> {
    const { kernel, provenWays } = this.#options;
    const tables = known
      ? { ...known.read, links: await kernel.links(), proven: provenWays() }
      : await observe(kernel, desired, this.#paths, provenWays());
    const changed = new Set(state.sysctls.map(([key]) => key));
    return { ...tables, sysctls: await observeSysctls(kernel), changed };
  }

  #plan(desired: NodeDesired, observed: NodeObserved): Planned {
    const { attachments } = this.#options;
    const now = { ...desired, endpoints: attachments.endpoints(desired.endpoints) };
    const spared = attachments.spared();
    for (const name of this.#youngOrphans(now, observed, spared)) spared.add(name);
    const design = this.#designs.design(now, observed);
    const operations = planDesign(design, now, observed, spared);
    const wanted = nodeTable(desired);
    const isLoaded = this.#table === undefined || this.#table === canonicalTable(wanted);
    const commands = [...(isLoaded ? [] : replaceTable(wanted)), ...this.#userChain.missing];
    const ruleset = commands.length > 0 ? { ruleset: commands } : {};
    const { problems, usesVxlan, candidates } = design;
    return {
      operations,
      ...ruleset,
      problems,
      usesVxlan,
      candidates,
      desiredEntries: design.entries,
      hasIpv6: kernelHasIpv6(observed.links),
    };
  }

  #youngOrphans(desired: NodeDesired, observed: NodeObserved, spared: ReadonlySet<string>): string[] {
    const { clock, orphanGraceMs } = this.#options;
    const nowMs = clock.monotonicMs();
    const orphans = orphanLinks(desired, observed, spared);
    const indexes = new Set(orphans.map((link) => link.index));
    for (const index of this.#orphanSinceMs.keys())
      if (!indexes.has(index)) this.#orphanSinceMs.delete(index);
    return orphans
      .filter(({ index }) => {
        const sinceMs = this.#orphanSinceMs.get(index) ?? nowMs;
        this.#orphanSinceMs.set(index, sinceMs);
        return nowMs - sinceMs < orphanGraceMs;
      })
      .map((link) => link.name);
  }

  async #apply(
    operations: readonly KernelOperation[],
    observed: Pick<NodeObserved, "links">,
  ): Promise<Problem[]> {
    if (operations.length === 0) return [];
    const errors = await this.#options.kernel.apply(operations);
    const refused = operations.flatMap((operation, i) =>
      errors[i] ? [{ operation, error: errors[i] }] : [],
    );
    const words = wordsOf(
      refused.map(({ operation }) => operation),
      observed,
    );
    return refused.map(({ error }, i) => problemOf(words[i] ?? "operation", error));
  }

  /** Loads a ruleset. After a refusal the table counts as unknown until it is listed again. */
  async #load(ruleset: readonly unknown[] | undefined, makes: readonly NftObject[]): Promise<Problem[]> {
    if (!ruleset) return [];
    this.#userChain.settled();
    return await this.#settleTable(async () => {
      await this.#options.kernel.nftApply(ruleset);
      return makes;
    });
  }

  /**
   * Learns how this nft lists the table. If the table reads the same after a replacement as before, it was
   * correct before, and nft only lists it differently. Runs only when a table reads the same for the second
   * time, so that a single repair needs no further listing.
   */
  async #learnSpelling(before: string | undefined): Promise<void> {
    const written = this.#table;
    const isRepeated = before === this.#replaced;
    this.#replaced = before;
    if (!before || !written || !isRepeated) return;
    await this.#lookAtOwnTable();
    if (this.#table !== before) return;
    this.#spelling = { listed: before, written };
    this.#table = written;
  }

  /** A failure concerns every table, so `#lookAtTable` reports it. */
  #hasTable(family: string, name: string): Promise<boolean> {
    return this.#options.kernel.nftTable(family, name).then(
      (table) => table !== undefined,
      () => false,
    );
  }

  /** Lists the nftables that changed, or all. Each listing starts a process, so they run side by side. */
  async #lookAtTable(all = true): Promise<Problem[]> {
    const [own, docker] = [all || this.#isTableStale, all || this.#isUserChainStale];
    this.#isTableStale = false;
    this.#isUserChainStale = false;
    return (
      await Promise.all([own ? this.#lookAtOwnTable() : [], docker ? this.#userChain.look() : []])
    ).flat();
  }

  #lookAtOwnTable(): Promise<Problem[]> {
    const { kernel } = this.#options;
    return this.#settleTable(async () => (await kernel.nftTable(nftFamily, nftTableName)) ?? []);
  }

  async #settleTable(work: () => Promise<readonly unknown[]>): Promise<Problem[]> {
    this.#table = undefined;
    try {
      const text = canonicalTable(await work());
      this.#table = text === this.#spelling?.listed ? this.#spelling.written : text;
      return [];
    } catch (error) {
      this.#isTableStale = true;
      this.#isUserChainStale = true;
      return [problemOf(`nft table ${nftTableName}`, error)];
    }
  }
}

function wordsOf(operations: readonly KernelOperation[], { links }: Pick<NodeObserved, "links">): string[] {
  const names = new Map(links.map((link) => [link.index, link.name]));
  return operations.map((operation) => describeOperation(operation, (index) => names.get(index)));
}
