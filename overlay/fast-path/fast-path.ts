/**
 * Keeps the fast path in place: the table that offers flows, the settings of conntrack, and the programs on links that come
 * and go. A pass runs at the start, after notifications, and every minute.
 *
 * The cache holds no state of Heddle. It forgets all flows after each change that this process makes to the kernel, before
 * the author of the change continues, and shortly after others change links or routes.
 *
 * Programs stay attached when the agent stops. The next agent replaces them one by one, without a gap.
 */
import type { Ip } from "../../base/addr/index.ts";
import { type Clock, every } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import type { Kernel, KernelEvent, KernelTopic, TrafficControl } from "../../kernel/index.ts";
import { type KernelFailure, problemOf } from "../problem.ts";
import { Attachments } from "./attachments.ts";
import { type FormerSettings, relaxConntrack, type SettingChange } from "./conntrack-settings.ts";
import { type CacheCounts, FlowCache } from "./flow-cache.ts";
import { fastPathLimits } from "./limits.ts";
import { type Placement, planPlacement } from "./placement.ts";
import { fastPathTable, tableScript } from "./table.ts";

export interface FastPathOptions {
  readonly kernel: Kernel;
  readonly clock: Clock;
  readonly former: FormerSettings;
  /** Returns the node's current underlay addresses. */
  underlay(): readonly Ip[];
  onChanged(settings: readonly SettingChange[]): void;
}

export interface FastPathStatus extends CacheCounts, Pick<Placement, "uplinks" | "containers" | "shaped"> {
  /** False while the table or the settings are missing. */
  readonly isActive: boolean;
  /** The refusals in the last pass. */
  readonly problems: readonly KernelFailure[];
}

const loopbackIndex = 1;
const tableTopic: KernelTopic = `nft ${fastPathTable.family} ${fastPathTable.name}`;
const passTopics: readonly KernelTopic[] = ["link", "address", "qdisc", tableTopic];

export class FastPath {
  readonly #options: FastPathOptions;
  readonly #control: TrafficControl;
  readonly #cache: FlowCache;
  readonly #attachments: Attachments;
  readonly #stopping = new AbortController();
  #placement: Placement | undefined;
  #problems: readonly KernelFailure[] = [];
  /** The table and the settings are in place. */
  #isPrepared = false;
  #isTableStale = true;
  #lastPass: Promise<void> = Promise.resolve();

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
    await fastPath.#pass();
    return fastPath;
  }

  private constructor(options: FastPathOptions, control: TrafficControl, cache: FlowCache) {
    const { kernel, clock } = options;
    const { signal } = this.#stopping;
    this.#options = options;
    this.#control = control;
    this.#cache = cache;
    this.#attachments = new Attachments(control, (hook) => this.#cache.program(hook));
    const unsubscribe = kernel.onWritten?.(() => this.#cache.forget());
    const checks = every(fastPathLimits.fastPathCheckMs, clock, () => {
      this.#attachments.verify();
      return this.#pass();
    });
    signal.addEventListener("abort", () => {
      unsubscribe?.();
      checks.cancel();
    });
    void this.#follow(kernel.events([...passTopics, "route", "rule"], signal));
  }

  get status(): FastPathStatus {
    const { uplinks = [], containers = 0, shaped = [] } = this.#placement ?? {};
    const counts = this.#cache.counts();
    return { ...counts, uplinks, containers, shaped, isActive: this.#isPrepared, problems: this.#problems };
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#lastPass;
    this.#cache.close();
  }

  async #follow(events: AsyncIterable<KernelEvent>): Promise<void> {
    for await (const event of events) {
      this.#cache.forget();
      const has = (topic: KernelTopic) => event.kind === "overrun" || event.topics.has(topic);
      this.#isTableStale ||= event.kind === "changed" && event.topics.has(tableTopic);
      if (!passTopics.some(has)) continue;
      await this.#pass();
      await new Promise<void>((resolve) =>
        this.#options.clock.setTimer(fastPathLimits.fastPathPauseMs, resolve),
      );
    }
  }

  /** Runs after the current pass. */
  #pass(): Promise<void> {
    this.#lastPass = this.#lastPass.then(async () => {
      if (this.#stopping.signal.aborted) return;
      try {
        await this.#prepare();
        this.#problems = await this.#place();
      } catch (error) {
        this.#problems = [problemOf("fast path", error)];
      }
    });
    return this.#lastPass;
  }

  /** The table comes first, because its rules load conntrack. */
  async #prepare(): Promise<void> {
    const { kernel, former, onChanged } = this.#options;
    try {
      if (this.#isTableStale || !this.#isPrepared) {
        this.#isTableStale = false;
        await kernel.nftApply(tableScript());
      }
      const changes = await relaxConntrack(kernel, former);
      if (changes.length > 0) onChanged(changes);
      this.#isPrepared = true;
    } catch (error) {
      this.#isPrepared = false;
      throw error;
    }
  }

  async #place(): Promise<readonly KernelFailure[]> {
    const { kernel, underlay } = this.#options;
    const links = await kernel.links();
    const addresses = await kernel.addresses();
    const placement = planPlacement({
      links,
      addresses,
      qdiscs: this.#control.qdiscs(),
      underlay: underlay(),
    });
    this.#cache.setTunnel(placement.tunnel, await kernel.sysctl(["ipv4", "ip_local_port_range"]));
    const problems = await this.#attachments.apply(links, placement, this.#stopping.signal);
    this.#placement = placement;
    return problems;
  }
}
