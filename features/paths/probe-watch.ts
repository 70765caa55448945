/**
 * Runs the intervals of the container probes, and words their findings for the checks of the host. A node without containers
 * loads no probes, sets no timer and has no link for them.
 */
import { isDeepStrictEqual } from "node:util";
import { familyOf } from "../../base/addr/index.ts";
import { type Clock, nextPassMs, type Timer } from "../../base/clock/index.ts";
import { Listeners } from "../../base/listeners/index.ts";
import type { Log } from "../../daemon/process/index.ts";
import type { ProbeFindings } from "../../host/index.ts";
import type { Kernel, SynSocket } from "../../kernel/index.ts";
import type { NodeDesired } from "../../overlay/index.ts";
import {
  type ContainerFindings,
  type ContainerWatch,
  type LostProbe,
  type MonitoredPath,
  monitorLimits,
  openContainerWatch,
} from "./monitor/index.ts";

export interface ProbeWatchOptions {
  readonly node: string;
  readonly kernel: Kernel;
  readonly socket: SynSocket;
  readonly clock: Clock;
  readonly log: Pick<Log, "error">;
  /** False while the rules that log and end the probes may be absent. */
  readonly hasTable: () => boolean;
  readonly paths: () => Iterable<MonitoredPath>;
  /** True while no path carries traffic or misses answers. */
  readonly isIdle: () => boolean;
}

export class ProbeWatch {
  readonly #options: ProbeWatchOptions;
  readonly #listeners = new Listeners();
  #watch: ContainerWatch | undefined;
  /** Undefined without containers, and after `close`. */
  #state: NodeDesired | undefined;
  #timer: Timer | undefined;
  #ticking: Promise<void> | undefined;
  #isClosed = false;
  findings: ProbeFindings = { losses: [] };
  /** True if the host untracks or diverts the containers' packets, which also silences the probes of its paths. */
  disturbsPaths = false;

  constructor(options: ProbeWatchOptions) {
    this.#options = options;
  }

  /** Calls the listener when `findings` has changed. */
  onChange(listener: () => void): void {
    this.#listeners.add(listener);
  }

  applied(state: NodeDesired, isRulesetReplaced: boolean): void {
    if (isRulesetReplaced) this.#watch?.forgive();
    this.#state = state.endpoints.length > 0 && !this.#isClosed ? state : undefined;
    if (!this.#ticking) this.#continue(monitorLimits.containerDelayMs);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#state = undefined;
    await this.#ticking;
    this.#continue(0);
  }

  /** Schedules the next interval, or ends the probes. */
  #continue(delayMs: number): void {
    const { clock, log } = this.#options;
    if (!this.#state) {
      this.#timer?.cancel();
      this.#timer = undefined;
      this.#watch?.close();
      this.#publish({ lost: [] });
      return;
    }
    this.#timer ??= clock.setTimer(delayMs, () => {
      this.#ticking = this.#tick()
        .catch((error: unknown) => log.error({ error }, "probe the containers' way through this host"))
        .then(() => {
          this.#timer = undefined;
          this.#ticking = undefined;
          this.#continue(nextPassMs(clock, monitorLimits.monitorIntervalMs));
        });
    });
  }

  async #tick(): Promise<void> {
    this.#watch ??= await openContainerWatch(this.#options);
    if (!this.#options.hasTable()) {
      this.#watch.close();
      this.#publish({ lost: [], obstacle: "the node's nftables table is not loaded" });
    } else if (this.#state)
      this.#publish(await this.#watch.tick(this.#state, this.#options.paths(), this.#options.isIdle()));
  }

  #publish({ lost, ...rest }: ContainerFindings): void {
    const losses = lost.map((probe) => ({
      what: whatIs(probe),
      family: familyOf(probe.source),
      isUntracked: probe.cause === "untracked",
      isQuery: probe.kind === "query",
      failsReversePath: probe.cause === "dropped" && probe.kind !== "inbound",
    }));
    const findings = { losses, ...rest };
    this.disturbsPaths = rest.divertedBy !== undefined || losses.some(({ isUntracked }) => isUntracked);
    if (isDeepStrictEqual(findings, this.findings)) return;
    this.findings = findings;
    if (!this.#isClosed) this.#listeners.notify();
  }
}

function whatIs({ kind, path }: LostProbe): string {
  return {
    local: "connections between its containers",
    query: "DNS queries of containers",
    answer: "DNS answers to containers",
    inbound: `connections from other nodes (${path?.backend})`,
    outbound: `connections to other nodes (${path?.backend})`,
  }[kind];
}
