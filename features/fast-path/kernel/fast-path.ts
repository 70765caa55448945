/**
 * Keeps the fast path in place: the table that offers flows, the setting of conntrack, and the programs on links that come
 * and go. A pass runs at the start, after each change of the host, and every minute. It steps aside for all that it does
 * not know (placement.ts), and for the whole host while a pass fails. A pass for a container's link reads only that link.
 *
 * The cache holds no state of Heddle. It forgets all flows after each change that this process makes to the kernel, before
 * the author of the change continues, and shortly after others change links or routes.
 *
 * Programs stay attached when the agent stops. The next agent replaces them one by one, without a gap.
 */
import type { Ip } from "../../../base/addr/index.ts";
import { type Clock, every } from "../../../base/clock/index.ts";
import { forEachEvent } from "../../../base/defects/index.ts";
import { FabricError, isFabricError, messageOf } from "../../../base/errors/index.ts";
import type { Kernel, KernelEvent, KernelTopic, TrafficControl } from "../../../kernel/index.ts";
import { type KernelFailure, problemOf, TableKeeper, tableTopic } from "../../../overlay/index.ts";
import { declared } from "../declared.ts";
import { Attachments, linkHooks } from "./attachments.ts";
import {
  type FormerSettings,
  readTimeouts,
  relaxConntrack,
  type SettingChange,
} from "./conntrack-settings.ts";
import { type FirewallReading, FirewallWatch } from "./firewall-watch.ts";
import { type CacheCounts, FlowCache } from "./flow-cache.ts";
import {
  changesMoreThanLinks,
  type HostFacts,
  type LinkTables,
  readHostFacts,
  tablesAfter,
} from "./host-facts.ts";
import { fastPathLimits } from "./limits.ts";
import { type Placement, planPlacement } from "./placement.ts";
import { offerTable } from "./table.ts";
import { TrackedFlows } from "./tracked-flows.ts";

export interface FastPathOptions {
  readonly kernel: Kernel;
  readonly clock: Clock;
  readonly former: FormerSettings;
  /** Returns the node's current underlay addresses. */
  underlay(): readonly Ip[];
  readonly readFirewall: () => Promise<FirewallReading>;
  onChanged(settings: readonly SettingChange[]): void;
}

export interface FastPathStatus
  extends CacheCounts,
    Pick<Placement, "uplinks" | "containers" | "shaped" | "unknowns"> {
  /** False while all packets take the normal path. */
  readonly isActive: boolean;
  /** The refusals in the last pass. */
  readonly problems: readonly KernelFailure[];
}

const loopbackIndex = 1;
const offersTopic = tableTopic(declared.tables.offers);
const topics: readonly KernelTopic[] = ["link", "address", "qdisc", "route", "rule", offersTopic];

export class FastPath {
  readonly #options: FastPathOptions;
  readonly #control: TrafficControl;
  readonly #cache: FlowCache;
  readonly #attachments: Attachments;
  readonly #table: TableKeeper;
  readonly #firewall: FirewallWatch;
  readonly #tracked: TrackedFlows;
  readonly #stopping = new AbortController();
  #facts: HostFacts | undefined;
  #placement: Placement | undefined;
  #problems: readonly KernelFailure[] = [];
  #isActive = false;
  /** The number of offered packets at the last watch. */
  #packets = 0;
  #hasSkipped = false;
  #failedWatches = 0;
  #lastWork: Promise<void> = Promise.resolve();
  /** Set at the stop, because the status is still read after the maps are closed. */
  #lastCounts: CacheCounts | undefined;

  /** Resolves after the first pass. @throws KERNEL_REFUSED if this kernel cannot run the cache; nothing has changed then */
  static async start(options: FastPathOptions): Promise<FastPath> {
    const control = await options.kernel.trafficControl?.();
    if (!control) throw new FabricError("KERNEL_REFUSED", "load BPF programs: this kernel has no BPF");
    // Fails without tcx.
    control.attached(loopbackIndex, "ingress");
    const links = await options.kernel.links();
    const cache = new FlowCache(
      control,
      links.map(({ index }) => index),
    );
    const fastPath = new FastPath(options, control, cache);
    await fastPath.#inTurn(async () => {
      await fastPath.#firewall.start();
      await fastPath.#pass();
    });
    return fastPath;
  }

  private constructor(options: FastPathOptions, control: TrafficControl, cache: FlowCache) {
    const { kernel, clock } = options;
    const { signal } = this.#stopping;
    const pass = () => this.#inTurn(() => this.#pass());
    this.#options = options;
    this.#control = control;
    this.#cache = cache;
    this.#attachments = new Attachments(control, (hook) => cache.program(hook));
    this.#table = new TableKeeper({ kernel, tables: [declared.tables.offers] });
    this.#tracked = new TrackedFlows(cache, kernel, signal);
    this.#firewall = new FirewallWatch({
      kernel,
      control,
      clock,
      signal,
      read: options.readFirewall,
      onChange: pass,
    });
    const unsubscribe = kernel.onWritten?.(() => cache.forget());
    const timers = [
      every(fastPathLimits.fastPathWatchMs, clock, () => this.#inTurn(() => this.#watch())),
      every(fastPathLimits.fastPathCheckMs, clock, () => {
        this.#attachments.verify();
        this.#firewall.doubt();
        return pass();
      }),
      every(fastPathLimits.fastPathSweepMs, clock, () =>
        this.#tracked.sweep().catch((error) => this.#fail(error)),
      ),
    ];
    signal.addEventListener("abort", () => {
      unsubscribe?.();
      for (const timer of timers) timer.cancel();
    });
    const events = kernel.events(topics, signal);
    forEachEvent("follow the host for the fast path", events, (event) => this.#onEvent(event));
  }

  get status(): FastPathStatus {
    const { uplinks = [], containers = 0, shaped = [], unknowns = [] } = this.#placement ?? {};
    const { hits, misses } = this.#lastCounts ?? this.#cache.counts();
    return {
      hits,
      misses,
      uplinks,
      containers,
      shaped,
      unknowns,
      isActive: this.#isActive,
      problems: this.#problems,
    };
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#lastWork;
    this.#lastCounts ??= this.#cache.counts();
    this.#cache.close();
  }

  async #onEvent(event: KernelEvent): Promise<void> {
    this.#cache.forget();
    const has = (topic: KernelTopic) => event.kind === "overrun" || event.topics.has(topic);
    if (has(offersTopic)) this.#table.invalidate();
    if (has("link")) this.#firewall.onLinksChanged();
    if (event.kind === "changed" && event.links.size === 0 && !changesMoreThanLinks(event)) return;
    await this.#inTurn(async () =>
      this.#pass(this.#facts && (await tablesAfter(event, this.#facts, this.#options.kernel))),
    );
    await new Promise<void>((resolve) =>
      this.#options.clock.setTimer(fastPathLimits.fastPathPauseMs, resolve),
    );
  }

  /** Runs after the current work. */
  #inTurn(work: () => Promise<void>): Promise<void> {
    const done = this.#lastWork.then(async () => {
      if (!this.#stopping.signal.aborted) await work().catch((error) => this.#fail(error));
    });
    // The caller reports a defect, and later work goes on.
    this.#lastWork = done.catch(() => undefined);
    return done;
  }

  #fail(error: unknown): void {
    this.#facts = undefined;
    this.#setActive(false);
    // The row must not stay `ok`, whatever the error is.
    const failure = isFabricError(error) ? error : new FabricError("KERNEL_REFUSED", messageOf(error));
    this.#problems = [problemOf("fast path", failure)];
    if (failure !== error) throw error;
  }

  #setActive(isActive: boolean): void {
    this.#isActive = isActive;
    this.#cache.setAside(!isActive);
  }

  /** Looks for the changes that Linux does not announce. */
  async #watch(): Promise<void> {
    // After a failure, the pauses between the passes double.
    if (!this.#facts) return Number.isInteger(Math.log2(++this.#failedWatches)) ? this.#pass() : undefined;
    const { hits, misses, doubted } = this.#cache.counts();
    const hasTraffic = hits + misses !== this.#packets;
    this.#packets = hits + misses;
    await this.#tracked.correctTimeouts(doubted);
    // An idle host looks only every second time.
    this.#hasSkipped = !hasTraffic && !this.#hasSkipped;
    if (this.#hasSkipped) return;
    this.#firewall.watch();
    // The programs cost two system calls per link.
    const isCurrent = (!hasTraffic || this.#attachments.verify()) && (await this.#facts.isCurrent());
    if (!isCurrent) await this.#pass();
  }

  async #pass(known?: LinkTables): Promise<void> {
    const { kernel, former, underlay, onChanged } = this.#options;
    const isOwn = (id: number) => linkHooks.some((hook) => this.#cache.program(hook).id === id);
    const facts = await readHostFacts(kernel, this.#control, this.#firewall, underlay(), isOwn, known);
    const placement = planPlacement(facts);
    const isKnown = placement.unknowns.every(({ reach }) => reach.kind !== "host");
    if (!isKnown) this.#setActive(false);
    // The table comes first, because its rules load conntrack.
    await this.#table.apply([
      offerTable(placement.offered, (await readTimeouts(kernel)).settledAboveSeconds),
    ]);
    const changes = await relaxConntrack(kernel, former);
    if (changes.length > 0) onChanged(changes);
    this.#cache.setTunnel(placement.tunnel, await kernel.sysctl(["ipv4", "ip_local_port_range"]));
    const problems = await this.#attachments.apply(facts.links, placement.served, this.#stopping.signal);
    if (this.#stopping.signal.aborted) return;
    await this.#handOver(facts, placement);
    this.#setActive(isKnown);
    this.#facts = facts;
    this.#failedWatches = 0;
    this.#placement = placement;
    this.#problems = problems;
  }

  /** At the start, an earlier agent may have served any link. */
  async #handOver({ links }: HostFacts, { served }: Placement): Promise<void> {
    const left = links.filter(
      ({ index }) => !served.has(index) && (this.#placement?.served.has(index) ?? true),
    );
    if (left.length > 0) await this.#tracked.handOver(new Set(left.map(({ index }) => index)));
  }
}
