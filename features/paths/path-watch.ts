/**
 * Runs the intervals of the path monitor on the state that the reconciler has applied, and logs one line when the paths to a
 * node begin or cease to fail. A node without other nodes loads no monitor and sets no timer.
 */
import type { ComponentStatus, Metric } from "../../api/index.ts";
import type { Ip } from "../../base/addr/index.ts";
import { type Clock, Runner } from "../../base/clock/index.ts";
import type { Log } from "../../daemon/process/index.ts";
import type { SynSocket, Traffic } from "../../kernel/index.ts";
import type { BudgetSource, MeshPath, NodeDesired } from "../../overlay/index.ts";
import {
  failingPath,
  type MonitoredFabric,
  type MonitoredPath,
  monitorLimits,
  type NeighbourSource,
  openPathMonitor,
  type PathMonitor,
  type PathObservation,
} from "./monitor/index.ts";
import { type Circumstances, pathsComponent, pathsMetrics } from "./paths-component.ts";

export interface PathWatchOptions {
  readonly node: string;
  readonly socket: SynSocket;
  readonly traffic: Pick<Traffic, "connections">;
  readonly neighbours: NeighbourSource;
  readonly clock: Clock;
  readonly budget: BudgetSource;
  readonly log: Pick<Log, "info" | "warn" | "error">;
  readonly describe: (state: NodeDesired) => Promise<MonitoredFabric>;
  readonly suppression: (path: MonitoredPath) => string | undefined;
  readonly isUnassigned: (destination: Ip) => Promise<boolean>;
  readonly mesh: (node: string) => MeshPath | undefined;
}

export class PathWatch {
  readonly #options: PathWatchOptions;
  readonly #runner: Runner;
  #monitor: PathMonitor | undefined;
  /** The applied state, until the monitor has it. */
  #news: NodeDesired | undefined;
  #intervals = 0;
  readonly #changed = new Set<string>();
  /** The cause that the log has named last, by node. */
  readonly #logged = new Map<string, string>();

  constructor(options: PathWatchOptions) {
    const action = "probe the paths to other nodes";
    this.#runner = new Runner({
      action,
      clock: options.clock,
      pass: () => this.#tick(),
      intervalMs: monitorLimits.monitorIntervalMs,
      onFailure: (error) => options.log.error({ error }, action),
    });
    this.#options = options;
  }

  applied(state: NodeDesired): void {
    this.#news = state;
    if (state.remotes.length > 0) this.#runner.start(0);
  }

  /** Empty for a node without a path. */
  components(circumstances: Circumstances): readonly ComponentStatus[] {
    const observations = this.#observations();
    return observations.length === 0
      ? []
      : [pathsComponent(observations, (node) => this.#isRelayed(node), circumstances)];
  }

  /** True while no path carries traffic or misses answers. */
  get isIdle(): boolean {
    return this.#monitor?.isIdle ?? true;
  }

  isWanted(node: string): boolean {
    return this.#monitor?.isWanted(node) ?? true;
  }

  /** Returns the paths that answer. */
  answering(): Iterable<MonitoredPath> {
    return this.#monitor?.answering() ?? [];
  }

  metrics(): readonly Metric[] {
    return pathsMetrics(this.#observations(), this.#monitor?.probes ?? 0);
  }

  close(): Promise<void> {
    return this.#runner.close();
  }

  #observations(): PathObservation[] {
    return [...(this.#monitor?.observations() ?? [])];
  }

  async #tick(): Promise<void> {
    this.#monitor ??= await openPathMonitor({
      ...this.#options,
      meshBytes: (node) => this.#meshBytes(node),
      isRelayed: (node) => this.#isRelayed(node),
      onChange: (node) => this.#changed.add(node),
    });
    const news = this.#news;
    if (news) this.#monitor.follow(await this.#options.describe(news));
    if (this.#news === news) this.#news = undefined;
    this.#monitor.tick();
    if (
      this.#changed.size > 0 ||
      (this.#logged.size > 0 && this.#intervals % monitorLimits.neighbourIntervals === 0)
    )
      await this.#monitor.readNeighbours(this.#options.neighbours);
    if (this.#changed.size > 0) this.#logChanges();
    this.#intervals++;
    await this.#monitor.readTraffic(this.#options.traffic);
  }

  #isRelayed(node: string): boolean {
    return this.#options.mesh(node)?.wireguard.way === "relay";
  }

  #meshBytes(node: string): number {
    const { way = "silent", mtu = Number.POSITIVE_INFINITY } = this.#options.mesh(node)?.wireguard ?? {};
    return way === "silent" ? 0 : mtu;
  }

  #logChanges(): void {
    const { log } = this.#options;
    const byNode = Map.groupBy(this.#observations(), ({ path }) => path.remote.name);
    for (const node of this.#changed) {
      const paths = byNode.get(node) ?? [];
      const failing = paths.find((each) => each.state === "failing");
      if (failing?.fault.cause === this.#logged.get(node)) continue;
      if (failing) {
        const { summary, fix, sinceMs: _sinceMs, ...fields } = failingPath(failing);
        log.warn(fields, `${summary}; ${fix}`);
        this.#logged.set(node, failing.fault.cause);
        continue;
      }
      const [reason] = paths.flatMap((each) => (each.state === "unprobed" && each.reason) || []);
      const isWorking = paths.length > 0 && reason === undefined;
      log.info(
        { node, reason },
        `the path to node ${node} ${isWorking ? "works again" : "is no longer observed"}`,
      );
      this.#logged.delete(node);
    }
    this.#changed.clear();
  }
}
