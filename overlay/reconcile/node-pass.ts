/**
 * One pass over a node: observe, plan, apply. Between passes it keeps:
 * - the caches of paths and design
 * - the contents of its nftables tables (own-table.ts)
 * - the time since which each host end has had no endpoint
 * - the tables as read (known-tables.ts) and the design, so that a change of containers, rulesets or settings needs no new
 *   dump, and a single lost entry returns before the next pass
 * - the last plan, so that the plan for a container's start covers only its link (local-plan.ts)
 *
 * Between planning and applying, nothing is awaited except saving original settings, and only when there are
 * new ones. So a plan is never applied to endpoints that have changed since.
 */
import type { Ip } from "../../base/addr/index.ts";
import type { Clock } from "../../base/clock/index.ts";
import {
  chosenRoute,
  describeOperation,
  type EntryChange,
  type Kernel,
  type KernelEvent,
  type KernelOperation,
} from "../../kernel/index.ts";
import { isSameFabric, type NodeDesired, type PublishedPort } from "../desired.ts";
import { acceptChain } from "../entry/ownership.ts";
import { type EntryTable, entryOperation } from "../entry/table-entry.ts";
import { changesForwarding } from "../host/forwarding.ts";
import {
  type HostState,
  type HostStateJournal,
  planOriginalSettings,
  planRemoval,
  unmarkedFamilies,
} from "../host/host-state.ts";
import { observeSysctls } from "../host/sysctls.ts";
import type { FenceInput } from "../nft/fence.ts";
import { type HostBridge, type HostFacts, hostBridges, hostFacts } from "../nft/host-facts.ts";
import { publishedFamilies, publishedSets } from "../nft/published.ts";
import { closureOf } from "../nft/routed-clients.ts";
import { nodeTable } from "../nft/ruleset.ts";
import { frameTable } from "../nft/segment.ts";
import { type TransitLinks, transitLinks } from "../nft/transit.ts";
import { kernelHasIpv6 } from "../observed/kernel-entries.ts";
import { KnownTables } from "../observed/known-tables.ts";
import { type NodeObserved, observe, type TablesObserved } from "../observed/observed.ts";
import { PathCache } from "../observed/path-cache.ts";
import type { DirectCandidate, PathProber } from "../path/path-prober.ts";
import { DesignCache } from "../plan/design-cache.ts";
import { type BasePlan, planLocal } from "../plan/local-plan.ts";
import { orphanLinks, planDesign } from "../plan/plan.ts";
import { removesPoolEntry } from "../plan/pool-entries.ts";
import type { PoolGuard } from "../pool-guard.ts";
import { type KernelFailure, problemOf } from "../problem.ts";
import { coreTables, removeTables, type Table, tableTopic } from "../tables/index.ts";
import type { Attachments } from "./attachments.ts";
import { DockerFilter } from "./docker-filter.ts";
import { HostSettings } from "./host-settings.ts";
import type { LeaseTimer } from "./lease-timer.ts";
import { OwnTable } from "./own-table.ts";
import { brokenEntries, isLearned, isUndoneByRepair, type LastPass } from "./quick-repair.ts";

export interface NodePlan {
  readonly operations: readonly KernelOperation[];
  /** The operations in ip(8) syntax, one per line. */
  readonly words: readonly string[];
  /** The commands for nftables; absent when the table needs no change. */
  readonly ruleset?: readonly unknown[];
  readonly problems: readonly KernelFailure[];
  /** Another node is reached by VXLAN. */
  readonly usesVxlan: boolean;
}

export interface PassResult extends Omit<NodePlan, "words"> {
  /** This kernel has IPv6. */
  readonly hasIpv6: boolean;
  /** Operations that Linux refused; the next passes retry them. */
  readonly refused: readonly KernelFailure[];
  /** Only the links of containers have changed since the pass before. */
  readonly isLocal: boolean;
}

interface Planned extends Omit<NodePlan, "words"> {
  readonly hasIpv6: boolean;
  readonly candidates: readonly DirectCandidate[];
  readonly desiredEntries: EntryTable;
  readonly desiredTable: readonly Table[];
  /** The part of `ruleset` for Docker's tables. */
  readonly ofDocker: readonly unknown[];
  readonly poolGuards: readonly PoolGuard[];
  readonly isLocal: boolean;
  /** Absent if the next plan must be a whole one. */
  readonly base: Base | undefined;
}

/** No local plan changes the facts of the host's own links. */
interface Base extends BasePlan {
  readonly host: HostFacts & { readonly transit: TransitLinks };
}

export interface NodePassOptions {
  readonly kernel: Kernel;
  readonly clock: Clock;
  readonly journal: HostStateJournal;
  readonly attachments: Attachments;
  readonly lease: LeaseTimer;
  readonly provenPaths: () => NodeObserved["proven"];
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
  readonly hostBridges: readonly HostBridge[];
  readonly problems: readonly KernelFailure[];
}

const nodeTables = [coreTables.packets, coreTables.frames];

export class NodePass {
  readonly #options: NodePassOptions;
  readonly #paths = new PathCache();
  readonly #designs = new DesignCache();
  readonly #orphanSinceMs = new Map<number, number>();
  readonly #packetTable: OwnTable;
  readonly #frameTable: OwnTable;
  readonly settings: HostSettings;
  /** Number of attachments and detachments at the last pass. */
  #calls: number | undefined;
  readonly #docker: DockerFilter;
  #last: (LastPass & Pick<NodeObserved, "proven">) | undefined;
  #base: Base | undefined;
  #poolGuards: readonly PoolGuard[] = [];
  readonly #tables: KnownTables;

  constructor(options: NodePassOptions) {
    this.#options = options;
    this.#tables = new KnownTables(options.kernel, this.#paths);
    this.#packetTable = new OwnTable(options.kernel, coreTables.packets);
    this.#frameTable = new OwnTable(options.kernel, coreTables.frames);
    this.#docker = new DockerFilter(options.kernel);
    this.settings = new HostSettings(options.kernel, options.journal);
  }

  get recordingProblem(): KernelFailure | undefined {
    return this.#packetTable.recordingProblem ?? this.#frameTable.recordingProblem;
  }

  /** True if the next pass may need no dump. */
  get isLight(): boolean {
    return this.#tables.isKnown;
  }

  /** Notes a new desired state. Another part may have created a link for it, whose notification is still on its way. */
  noteDesired(before: NodeDesired | undefined, desired: NodeDesired): void {
    if (!before || !isSameFabric(before, desired)) this.#tables.forget();
  }

  get #hasSameEndpoints(): boolean {
    return this.#calls !== undefined && this.#calls === this.#options.attachments.calls;
  }

  /** Notes the changes in the kernel, apart from the event's entries. */
  changed({ unlisted, links }: Extract<KernelEvent, { kind: "changed" }>): void {
    for (const topic of unlisted)
      if (topic === tableTopic(coreTables.packets)) this.#packetTable.isStale = true;
      else if (topic === tableTopic(coreTables.frames)) this.#frameTable.isStale = true;
      else if (topic.startsWith("nft ")) this.#docker.isStale = true;
      else if (topic === "sysctl") this.#tables.noteSettings();
      else this.#tables.forget();
    for (const [index, topic] of links)
      if (topic === "link") this.#tables.noteLink(index);
      else this.#tables.noteSettings(index);
  }

  /** True if the changes need neither a repair nor a pass. */
  areIrrelevant(changes: readonly EntryChange[]): boolean {
    const last = this.#last;
    return last !== undefined && changes.every((change) => isLearned(last, change));
  }

  /** Leaves the changes to the next pass, apart from those for which `needsNoPass` is true. */
  noteEntries(changes: readonly EntryChange[], needsNoPass = isLearned): void {
    const last = this.#last;
    for (const change of changes) {
      if (last && isLearned(last, change)) continue;
      if (!this.#tables.noteEntry(change) && !(last && needsNoPass(last, change))) this.#tables.forget();
    }
  }

  /** Restores the entries that these changes removed or replaced. Returns the operations and the refused ones. */
  async restore(
    changes: readonly EntryChange[],
  ): Promise<{ readonly done: number; readonly refused: number }> {
    const last = this.#last;
    this.noteEntries(changes, isUndoneByRepair);
    const broken = last ? brokenEntries(last, changes, this.#hasSameEndpoints) : [];
    if (broken.length === 0) return { done: 0, refused: 0 };
    const errors = await this.#options.kernel.apply(broken.map((entry) => entryOperation("put", entry)));
    const refused = errors.filter((error) => error !== undefined).length;
    if (refused > 0) this.#tables.forget();
    return { done: broken.length, refused };
  }

  /** Observes and plans, without changing anything. */
  async dryRun(desired: NodeDesired): Promise<NodePlan> {
    const unread = await this.#refreshTables();
    const state = await this.settings.load();
    const observed = await this.#observe(desired, state);
    const { operations, ruleset, problems, usesVxlan } = this.#plan(desired, observed);
    const words = wordsOf(operations, observed);
    return { operations, words, ...(ruleset && { ruleset }), problems: [...unread, ...problems], usesVxlan };
  }

  async isUnassigned(ip: Ip): Promise<boolean> {
    const { via } = (await chosenRoute(this.#options.kernel, ip)) ?? {};
    return this.#poolGuards.some((guard) => guard.kind === "filter" && via && guard.gateways.includes(via));
  }

  /** Reads the tables and changes nothing. Paths count as proven as they did in the last pass. */
  async compare(desired: NodeDesired): Promise<Comparison> {
    const state = await this.settings.load();
    const observed = await this.#observe(desired, state, this.#last?.proven);
    const endpoints = this.#options.attachments.endpoints(desired.endpoints);
    const { entries: desiredEntries, problems } = this.#designs.design({ ...desired, endpoints }, observed);
    const { links, addresses, entries } = observed;
    const { self, published = [] } = desired;
    const host = { links, addresses, hostBridges: hostBridges(self, observed) };
    return { self, published, desired: desiredEntries, kernel: entries, problems, ...host };
  }

  /** A thorough pass does not rely on notifications. */
  async run(desired: NodeDesired, thorough: boolean): Promise<PassResult> {
    const { attachments } = this.#options;
    const state = await this.settings.load();
    const wasChanged = this.#packetTable.isStale || this.#frameTable.isStale;
    const unread = await this.#refreshTables(thorough);
    if (thorough) this.#tables.forget();
    this.#calls = attachments.calls;
    const endpoints = attachments.endpoints(desired.endpoints);
    const tables = await this.#tables.read(desired, endpoints, this.#options.provenPaths());
    const observed = await this.#withSettings(tables, state);
    const base = this.#base;
    this.#base = undefined;
    let plan = this.#plan(desired, observed, base);
    const saving = this.settings.save(state, plan.operations, observed, this.#docker.closesBridges);
    if (saving) {
      await saving;
      plan = this.#plan(desired, observed);
    }
    this.#tables.noteOperations(plan.operations);
    const { early = [], late = [] } = Object.groupBy(plan.operations, (operation) =>
      changesForwarding(operation) ? "forwarding" : removesPoolEntry(operation) ? "late" : "early",
    );
    const entries = await attachments.whileApplying(() => this.#apply(early, observed));
    const unloaded = await this.#packetTable.load(plan.desiredTable, plan.ofDocker);
    // Without the table, forwarding would make the host a router.
    const forwarding = this.#packetTable.exists ? plan.operations.filter(changesForwarding) : [];
    entries.push(...(await this.settings.forward(forwarding, observed, (due) => this.#apply(due, observed))));
    // The rules of a pool go only after the packet filter has taken over from them.
    if (unread.length + unloaded.length === 0) entries.push(...(await this.#apply(late, observed)));
    const refused = [...entries, ...unread, ...unloaded, ...(await this.#loadFrameTable(desired))];
    // Saved rules bring a timeout of their own, and the lease may have been renewed while nft loaded a table.
    const unrenewed = await this.#options.lease.catchUp(wasChanged || plan.ruleset !== undefined);
    if (unread.length + unloaded.length === 0) refused.push(...unrenewed);
    if (entries.length > 0) this.#tables.forget();
    else this.#base = plan.base;
    this.#poolGuards = plan.poolGuards;
    this.#last = { desired: plan.desiredEntries, links: observed.links, proven: observed.proven };
    this.#options.onPlanned(desired.self, plan.candidates, observed.links);
    return { ...plan, problems: [...plan.problems, ...refused], refused };
  }

  /** Removes everything, continues after a failure, and returns what could not be undone. */
  async purge(): Promise<NodePlan> {
    const { observed, ...plan } = await this.#planPurge();
    const problems = await this.#apply(plan.operations, observed);
    const left = [...plan.problems, ...problems];
    const report = (error: unknown) => left.push(problemOf(`nft table ${coreTables.packets.name}`, error));
    await this.#docker.remove().catch(report);
    await removeTables(this.#options.kernel, nodeTables).catch(report);
    if (left.length === 0) await this.settings.clear();
    return { ...plan, problems: left };
  }

  /** Returns the plan of a purge without applying it. */
  async dryPurge(): Promise<NodePlan> {
    const { observed: _observed, ...plan } = await this.#planPurge();
    return plan;
  }

  async #planPurge(): Promise<NodePlan & { readonly observed: Pick<NodeObserved, "links"> }> {
    const state = await this.settings.load();
    const problems = await this.#refreshTables();
    const observed = await observe(this.#options.kernel, { remotes: [] }, this.#paths);
    const sysctls = await observeSysctls(this.#options.kernel);
    // An engine that found forwarding on relies on it, and has left no sign of that.
    const hasEngine = this.#docker.isThere || this.#docker.closesBridges;
    const unneeded = hasEngine ? [] : unmarkedFamilies(state, sysctls, this.settings.bootId);
    const operations = [
      ...planRemoval(observed),
      ...planOriginalSettings(state, { ...observed, sysctls }, unneeded),
    ];
    const words = [
      ...wordsOf(operations, observed),
      ...(await removeTables(this.#options.kernel, nodeTables, true)),
      ...(this.#docker.removal.length > 0 ? [`remove the chain ${acceptChain} from iptables`] : []),
    ];
    return { operations, words, problems, usesVxlan: false, observed };
  }

  /** Dumps the tables, and leaves those of the passes as they are. */
  async #observe(desired: NodeDesired, state: HostState, proven = this.#options.provenPaths()) {
    return this.#withSettings(await observe(this.#options.kernel, desired, this.#paths, proven), state);
  }

  async #withSettings(tables: TablesObserved, state: HostState): Promise<NodeObserved> {
    const { kernel } = this.#options;
    // After a boot, the agent may start long before Docker.
    this.#docker.closesBridges ||= state.dockerClosesBridges === true;
    const changed = new Set(state.sysctls.map(([key]) => key));
    return { ...tables, sysctls: await observeSysctls(kernel), changed };
  }

  #plan(desired: NodeDesired, observed: NodeObserved, base?: Base): Planned {
    const { attachments } = this.#options;
    const now = { ...desired, endpoints: attachments.endpoints(desired.endpoints) };
    const spared = attachments.spared();
    const local = base && spared.size === 0 ? planLocal(base, now, observed) : undefined;
    const { operations, ...made } =
      base && local ? { ...local, host: base.host } : this.#planWhole(now, observed, spared);
    const isLocal = local !== undefined;
    const isBase = isLocal || operations.length + spared.size === 0;
    const { design } = made;
    const { problems, usesVxlan, candidates, poolGuards } = design;
    const { desiredTable, ofDocker } = this.#planRuleset(desired, made);
    const commands = [...this.#packetTable.commands(desiredTable), ...ofDocker];
    const ruleset = commands.length > 0 ? { ruleset: commands } : {};
    return {
      operations,
      ...ruleset,
      problems,
      usesVxlan,
      candidates,
      desiredEntries: design.entries,
      desiredTable,
      ofDocker,
      poolGuards,
      hasIpv6: kernelHasIpv6(observed.links),
      isLocal,
      base: isBase ? made : undefined,
    };
  }

  /** Adds the young orphans to `spared`. */
  #planWhole(desired: NodeDesired, observed: NodeObserved, spared: Set<string>) {
    for (const name of this.#youngOrphans(desired, observed, spared)) spared.add(name);
    const design = this.#designs.design(desired, observed);
    const operations = planDesign(design, desired, observed, spared);
    const host = { ...hostFacts(desired, observed), transit: transitLinks(desired, observed) };
    return { desired, observed, design, operations, host, unconfirmed: [] };
  }

  #planRuleset(desired: NodeDesired, { design: { poolGuards, devices }, host }: Base) {
    const { endpoints: _endpoints, published = [], leaseEndMs, ...fabric } = desired;
    const closure = closureOf(desired, this.#docker);
    const input = {
      ...fabric,
      ...host,
      poolGuards,
      devices: devices.map(({ link }) => link),
      isBesideDocker: this.#docker.isThere,
      closure,
    };
    const source = { input, families: publishedFamilies(published), hasFence: leaseEndMs !== undefined };
    const build = () => {
      const objects = nodeTable({ ...input, published, ...this.#fenceOf(desired) });
      return desired.extension?.table(objects) ?? objects;
    };
    const desiredTable = this.#packetTable.design(source, build, {
      source: published,
      build: () => publishedSets(published),
    });
    return { desiredTable, ofDocker: this.#docker.commands(desired, closure !== undefined) };
  }

  #fenceOf({ leaseEndMs }: NodeDesired): FenceInput {
    return leaseEndMs === undefined ? {} : { leaseLeftMs: this.#options.lease.leftMs };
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
  ): Promise<KernelFailure[]> {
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

  /** Has a transaction of its own, because a kernel may lack the family. */
  #loadFrameTable(desired: NodeDesired): Promise<KernelFailure[]> {
    const source = { networks: desired.networks, hasFence: desired.leaseEndMs !== undefined };
    return this.#frameTable.load(
      this.#frameTable.design(source, () => frameTable(desired.networks, this.#fenceOf(desired))),
    );
  }

  /** Lists the nftables with a notified change, or all that can have changed. Each listing starts a process, so they run side by side. */
  async #refreshTables(all = true): Promise<KernelFailure[]> {
    const refresh = (table: OwnTable | DockerFilter) => (all || table.isStale ? table.refresh() : []);
    const refreshOwn = (table: OwnTable) => (all && table.isAsListed() ? [] : refresh(table));
    const [packets, frames, docker] = await Promise.all([
      refreshOwn(this.#packetTable),
      refreshOwn(this.#frameTable),
      refresh(this.#docker),
    ]);
    // A failure of nft itself concerns both own tables, and is reported once.
    return [...(packets.length > 0 ? packets : frames), ...docker];
  }
}

function wordsOf(operations: readonly KernelOperation[], { links }: Pick<NodeObserved, "links">): string[] {
  const names = new Map(links.map((link) => [link.index, link.name]));
  return operations.map((operation) => describeOperation(operation, (index) => names.get(index)));
}
