/**
 * Keeps the node's kernel in the desired state. A pass runs when the desired state changes and when the kernel
 * notifies of a relevant change. A thorough pass every `fullDumpMs` also repairs changes without a notification.
 *
 * Passes run one at a time, at the pace of pace.ts. None runs before the first `setDesired`, because an empty
 * desired state would remove every container from the node. Errors never stop the reconciler: they remain in
 * `status.problems` until a pass succeeds.
 */
import type { Ip } from "../../base/addr/index.ts";
import { type Clock, systemClock, type Timer } from "../../base/clock/index.ts";
import { detach, forEachEvent } from "../../base/defects/index.ts";
import type { Kernel, KernelEvent, KernelTopic } from "../../kernel/index.ts";
import type { NodeDesired } from "../desired.ts";
import { checkEndpoint } from "../endpoint/check.ts";
import { EndpointChurn } from "../endpoint/churn.ts";
import type { AttachedEndpoint, DetachTarget, EndpointSpec } from "../endpoint/spec.ts";
import type { HostStateJournal } from "../host/host-state.ts";
import { ownUdpPorts } from "../nft/source-scope.ts";
import { PathDemand } from "../path/path-demand.ts";
import { type PathLimits, PathProber, type PathReport } from "../path/path-prober.ts";
import { ProbeBudget } from "../path/probe-budget.ts";
import { type KernelFailure, problemOf } from "../problem.ts";
import { coreTables, tableTopic } from "../tables/index.ts";
import { type AttachmentLimits, Attachments } from "./attachments.ts";
import { dockerFilterTopics } from "./docker-filter.ts";
import { LeaseTimer } from "./lease-timer.ts";
import { type Comparison, NodePass, type NodePlan, type PassResult } from "./node-pass.ts";
import { Pace, type PaceLimits } from "./pace.ts";

export const reconcilerDefaults = {
  /** Interval between two full comparisons with the kernel. */
  fullDumpMs: 60_000,
  /** Time after which a host end without a container is deleted. */
  orphanGraceMs: 30_000,
  /** Problems listed by `heddle status`; all are counted. */
  problemsMax: 100,
  /** Checked paths shown by `heddle status --json`. */
  pathsMax: 100,
};

export type ReconcilerLimits = Readonly<typeof reconcilerDefaults> &
  AttachmentLimits &
  PaceLimits &
  PathLimits;

export interface ReconcilerOptions {
  readonly kernel: Kernel;
  readonly journal: HostStateJournal;
  readonly clock?: Clock;
  readonly limits?: Partial<ReconcilerLimits>;
  /** Called when this node starts or stops using VXLAN. */
  readonly onVxlan?: (used: boolean) => void;
  /** Called after each pass, with the state that the pass applied. For `isLocal`, see `PassResult`. */
  readonly onPass?: (applied: NodeDesired, isRulesetReplaced: boolean, isLocal: boolean) => void;
}

export interface ReconcileReport {
  /** Number of operations, refused ones included. */
  readonly done: number;
  readonly rulesetReplaced: boolean;
  readonly problems: readonly KernelFailure[];
  readonly durationMs: number;
}

export interface ReconcilerStatus {
  readonly passes: number;
  /** Operations since the start, refused ones included; a ruleset counts as one. */
  readonly operations: number;
  /** Operations that undid changes of other programs. */
  readonly repairs: number;
  readonly lastDurationMs: number;
  readonly problems: readonly KernelFailure[];
  readonly problemCount: number;
  /** False on a kernel without IPv6: IPv4 works alone. */
  readonly hasIpv6: boolean;
  /** Paths to nodes on a common link; at most `pathsMax`. */
  readonly paths: readonly PathReport[];
}

const topics: readonly KernelTopic[] = [
  "link",
  "address",
  "route",
  "rule",
  "neighbour",
  "sysctl",
  tableTopic(coreTables.packets),
  tableTopic(coreTables.frames),
  ...dockerFilterTopics,
];
const emptyResult: PassResult = {
  operations: [],
  problems: [],
  refused: [],
  usesVxlan: false,
  hasIpv6: true,
  isLocal: false,
};

export class Reconciler {
  readonly churn: EndpointChurn;
  readonly demand = new PathDemand();
  readonly probeBudget: ProbeBudget;
  readonly #kernel: Kernel;
  readonly #clock: Clock;
  readonly #limits: Readonly<typeof reconcilerDefaults>;
  readonly #attachments: Attachments;
  readonly #lease: LeaseTimer;
  readonly #pass: NodePass;
  readonly #pace: Pace;
  readonly #prober: PathProber;
  readonly #onVxlan: (used: boolean) => void;
  readonly #onPass: (applied: NodeDesired, isRulesetReplaced: boolean, isLocal: boolean) => void;
  #usesVxlan = false;
  #desired: NodeDesired | undefined;
  /** The desired state of the last pass. */
  #attempted: NodeDesired | undefined;
  #turn: Promise<unknown> = Promise.resolve();
  #next: { readonly dueMs: number; readonly timer: Timer } | undefined;
  /** The pass of `applyNow` that has not begun. */
  #wanted: Promise<void> | undefined;
  #fullDump: Timer | undefined;
  #thoroughNext = true;
  /** The next pass has operations because of a new desired state, or because the last one failed. */
  #isBehind = true;
  #running: AbortController | undefined;
  #status: Omit<ReconcilerStatus, "paths"> = {
    passes: 0,
    operations: 0,
    repairs: 0,
    lastDurationMs: 0,
    problems: [],
    problemCount: 0,
    hasIpv6: true,
  };

  constructor({
    kernel,
    journal,
    clock = systemClock,
    limits = {},
    onVxlan = noop,
    onPass = noop,
  }: ReconcilerOptions) {
    this.#kernel = kernel;
    this.#clock = clock;
    this.#limits = { ...reconcilerDefaults, ...limits };
    this.#pace = new Pace(limits);
    this.churn = new EndpointChurn(clock, () => this.#desired?.endpoints ?? []);
    this.#onVxlan = onVxlan;
    this.#onPass = onPass;
    this.#attachments = new Attachments(kernel, clock, limits);
    this.probeBudget = new ProbeBudget(clock);
    const { demand, probeBudget: budget } = this;
    this.#prober = new PathProber({
      kernel,
      clock,
      limits,
      demand,
      budget,
      onChange: () => this.#changePath(),
    });
    this.#lease = new LeaseTimer(kernel, clock);
    this.#pass = new NodePass({
      kernel,
      clock,
      journal,
      attachments: this.#attachments,
      lease: this.#lease,
      orphanGraceMs: this.#limits.orphanGraceMs,
      provenPaths: () => this.#prober.proven,
      onPlanned: (...planned) => this.#running && this.#prober.follow(...planned),
    });
  }

  get status(): ReconcilerStatus {
    return { ...this.#status, paths: this.#prober.report(this.#limits.pathsMax) };
  }

  /** The direct paths that `auto` uses, with keys from `pathKey`. */
  get provenPaths(): ReadonlySet<string> {
    return this.#prober.proven;
  }

  /** Why refused packets are not recorded. They are refused anyway. */
  get recordingProblem(): KernelFailure | undefined {
    return this.#pass.recordingProblem;
  }

  /** Starts to follow the kernel's notifications. */
  start(): void {
    if (this.#running) return;
    this.#running = new AbortController();
    const events = this.#kernel.events(topics, this.#running.signal);
    forEachEvent("follow the kernel's changes", events, (event) => this.#onEvent(event));
    this.#thoroughNext = true;
    this.#armFullDump();
    this.#schedule(0);
  }

  /** Returns true for a tunnel or probe port of this node, which no container may publish. */
  ownsUdpPort(port: number): boolean {
    return this.#desired !== undefined && ownUdpPorts(this.#desired).includes(port);
  }

  /** Replaces the whole desired state. For endpoints see attachments.ts. `isApplied`: `attach` or `detach` makes the whole change. */
  setDesired(desired: NodeDesired, isApplied = false): void {
    this.#pass.noteDesired(this.#desired, desired);
    this.#desired = desired;
    this.#isBehind = true;
    detach("reconcile the kernel's state", this.#lease.follow(desired));
    this.#attachments.confirm(desired.endpoints);
    this.#pace.forgive();
    if (isApplied) this.churn.note();
    this.#scheduleOnChange(isApplied);
  }

  /** Moves `leaseEndMs` of the desired state without a pass. */
  async renewLease(leaseEndMs: number): Promise<void> {
    if (this.#desired?.leaseEndMs === undefined) return;
    const failures = await this.#lease.follow({ networks: this.#desired.networks, leaseEndMs });
    if (failures.length > 0) this.#schedule(0);
  }

  /** @throws what attachEndpoint throws, and OVERLAY_QUEUE_FULL */
  attach(spec: EndpointSpec): Promise<AttachedEndpoint> {
    this.churn.note();
    return this.#attachments.attach(spec);
  }

  /**
   * Resolves when the interface's name is free in the container; the link is deleted shortly afterwards.
   * `onWithdrawn` is called when the addresses are unreachable.
   */
  detach(target: DetachTarget, onWithdrawn?: () => void): Promise<void> {
    return this.#attachments.detach(target, onWithdrawn);
  }

  /** @throws OVERLAY_ENDPOINT_DRIFT */
  check(spec: EndpointSpec): Promise<void> {
    return checkEndpoint(this.#kernel, spec);
  }

  /** Runs a thorough pass, after the current one if there is one. */
  reconcileNow(): Promise<ReconcileReport> {
    return this.#inTurn(() => this.#run(true));
  }

  /** Runs a pass without its delay, after the current one if there is one. Callers that wait together share it. */
  applyNow(): Promise<void> {
    this.#wanted ??= this.#inTurn(async () => {
      this.#wanted = undefined;
      await this.#run(this.#thoroughNext || !this.#running);
    });
    return this.#wanted;
  }

  /** Runs the pass that is due without its delay, and returns the first problem that remains. Retries keep their pace. */
  settled(): Promise<KernelFailure | undefined> {
    return this.#inTurn(async () => {
      const isDue = this.#desired !== this.#attempted || (this.#next && this.#status.problemCount === 0);
      if (this.#running && isDue) await this.#run(this.#thoroughNext);
      return this.#status.problems[0];
    });
  }

  /** Returns the plan of a pass without applying it. */
  dryRun(): Promise<NodePlan> {
    const desired = this.#desired;
    return this.#inTurn(async () =>
      desired ? await this.#pass.dryRun(desired) : { ...emptyResult, words: [] },
    );
  }

  /**
   * Compares the kernel's entries with the desired ones; undefined before there is a desired state. A new desired state or
   * path is applied first, because its pending pass would look like a change by another program. Repairs keep their pace.
   */
  compare(): Promise<Comparison | undefined> {
    return this.#inTurn(async () => {
      const desired = this.#desired;
      const isDue = desired !== this.#attempted || (this.#isBehind && this.#status.problemCount === 0);
      if (this.#running && desired && isDue) await this.#run(this.#thoroughNext);
      return desired && (await this.#pass.compare(desired));
    });
  }

  /** True if the packet filter refuses packets from a pool to this address, because the fabric has no route to it. */
  isUnassigned(ip: Ip): Promise<boolean> {
    return this.#pass.isUnassigned(ip);
  }

  /** Returns the plan of a purge without applying it. */
  dryPurge(): Promise<NodePlan> {
    return this.#inTurn(() => this.#pass.dryPurge());
  }

  /** Stops and restores the host; `problems` lists what could not be undone. */
  async purge(): Promise<NodePlan> {
    await this.stop();
    const first = await this.#inTurn(() => this.#pass.purge());
    if (!first.problems.some(({ message }) => message.includes("ENOENT"))) return first;
    // A link can disappear between the plan and its step, such as the peer of a deleted veth.
    const { problems } = await this.#inTurn(() => this.#pass.purge());
    return { ...first, problems };
  }

  /** Stops after the current pass. Deletes queued links and changes nothing else in the kernel. */
  async stop(): Promise<void> {
    this.#running?.abort();
    this.#running = undefined;
    this.#next?.timer.cancel();
    this.#next = undefined;
    this.#fullDump?.cancel();
    this.#prober.stop();
    await this.#turn;
    await this.#attachments.flush();
  }

  async #onEvent(event: KernelEvent): Promise<void> {
    if (event.kind === "overrun") this.#thoroughNext = true;
    else {
      this.#pass.changed(event);
      // A running pass may add desired entries, so the changes are judged after it.
      const isIrrelevant = async () => this.#pass.areIrrelevant(event.entries);
      if (event.unlisted.size + event.links.size === 0 && (await this.#inTurn(isIrrelevant))) return;
      if (event.entries.length > 0) await this.#inTurn(() => this.#putBack(event));
    }
    this.#scheduleOnChange(
      event.kind === "changed" &&
        !event.topics.values().some((topic) => topic === "rule" || topic.startsWith("nft ")),
    );
  }

  /** Shortens an outage; the next pass checks everything. Leaves entries alone that another program keeps changing. */
  async #putBack({ topics, entries }: Extract<KernelEvent, { kind: "changed" }>): Promise<void> {
    // Entries that went with their link need the pass, which restores the link first.
    if (!this.#running || this.#pace.isSlowed || topics.has("link")) return this.#pass.noteEntries(entries);
    try {
      const { done, refused } = await this.#pass.restore(entries);
      if (done > refused) this.#pace.repaired();
      const { operations, repairs } = this.#status;
      this.#status = {
        ...this.#status,
        operations: operations + done,
        repairs: repairs + done - refused,
      };
    } catch {
      this.#thoroughNext = true;
    }
  }

  #changePath(): void {
    this.#isBehind = true;
    this.#schedule(0);
  }

  #armFullDump(): void {
    this.#fullDump = this.#clock.setTimer(this.#limits.fullDumpMs, () => {
      this.#thoroughNext = true;
      this.#schedule(0);
      this.#armFullDump();
    });
  }

  #scheduleOnChange(mayBeChurn: boolean): void {
    const isLight = !this.#thoroughNext && this.#pass.isLight;
    const delayMs = this.#pace.delayMs(this.#clock.monotonicMs(), isLight);
    this.#schedule(mayBeChurn ? Math.max(delayMs, this.churn.delayMs) : delayMs);
  }

  /** Schedules a pass. At most one is pending, at the earliest requested time. */
  #schedule(delayMs: number): void {
    if (!this.#running || !this.#desired) return;
    const dueMs = this.#clock.monotonicMs() + delayMs;
    if (this.#next && this.#next.dueMs <= dueMs) return;
    this.#next?.timer.cancel();
    const timer = this.#clock.setTimer(delayMs, () => {
      detach(
        "reconcile the kernel's state",
        this.#inTurn(async () => {
          this.#next = undefined;
          if (this.#running) await this.#run(this.#thoroughNext);
        }),
      );
    });
    this.#next = { dueMs, timer };
  }

  async #run(thorough: boolean): Promise<ReconcileReport> {
    const startMs = this.#clock.monotonicMs();
    this.#thoroughNext = false;
    const isRepair = !this.#isBehind;
    this.#isBehind = false;
    const { operations, ruleset, problems, refused, hasIpv6 } = await this.#attempt(thorough);
    const endMs = this.#clock.monotonicMs();
    const durationMs = endMs - startMs;
    const steps = operations.length + (ruleset ? 1 : 0);
    this.#pace.passed(endMs, durationMs, Math.max(0, steps - refused.length), refused.length);
    if (problems.length > 0) this.#isBehind = true;
    this.#status = {
      passes: this.#status.passes + 1,
      operations: this.#status.operations + steps,
      repairs: this.#status.repairs + (isRepair ? steps - refused.length : 0),
      lastDurationMs: durationMs,
      problems: problems.slice(0, this.#limits.problemsMax),
      problemCount: problems.length,
      hasIpv6,
    };
    const retryMs = this.#pace.retryMs();
    if (retryMs !== undefined) this.#schedule(retryMs);
    return { done: operations.length, rulesetReplaced: ruleset !== undefined, problems, durationMs };
  }

  /** Runs a pass; a failure of the kernel interface or the journal becomes a problem in the status. */
  async #attempt(thorough: boolean): Promise<PassResult> {
    const desired = this.#desired;
    if (!desired) return emptyResult;
    this.#attempted = desired;
    try {
      const result = await this.#pass.run(desired, thorough);
      this.#onPass(desired, result.ruleset !== undefined, result.isLocal);
      if (result.usesVxlan !== this.#usesVxlan) this.#onVxlan(result.usesVxlan);
      this.#usesVxlan = result.usesVxlan;
      return result;
    } catch (error) {
      const problem = problemOf("reconciliation", error);
      this.#thoroughNext = true;
      return { ...emptyResult, problems: [problem], refused: [problem] };
    }
  }

  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    const turn = this.#turn.then(work);
    this.#turn = turn.then(noop, noop);
    return turn;
  }
}

function noop(): void {}
