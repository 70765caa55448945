/**
 * Keeps BIRD in the desired state: starts it when the node gets its first peer, reloads it when the configuration
 * changes, starts it again when it ends, and stops it with the last peer. The process survives the agent, whose routes
 * the peers must keep.
 *
 * One pass runs at a time and reads the latest desired state. A failed pass is repeated with growing delays, and a
 * successful one after `birdCheckMs`, because the configuration depends on the host's routes and addresses.
 */

import type { Family } from "../base/addr/index.ts";
import { type Clock, every, Runner, type Timer } from "../base/clock/index.ts";
import { detach } from "../base/defects/index.ts";
import { FabricError, isFabricError, messageOf } from "../base/errors/index.ts";
import { applyAll, type Kernel } from "../kernel/index.ts";
import { BirdProcess, type WatchdogFiles } from "./bird-process.ts";
import type { AnnouncedTable, NextHopOverride, SpeakerDesired } from "./configuration.ts";
import type { ControlSocket } from "./control-socket.ts";
import { type IgnoredRoute, readIgnoredRoutes } from "./ignored-routes.ts";
import { deleteLearned, learnedRoutes } from "./learned-routes.ts";
import { bgpLimits } from "./limits.ts";
import { nextHopOverrides, withOverrides } from "./next-hops.ts";
import type { Peering } from "./peering.ts";
import { changesRestartTime, keepSessionIds } from "./reload.ts";
import { rejectServed } from "./route-marks.ts";
import { type BgpSession, readSessions, sessionsWithoutPort, withBfd } from "./sessions.ts";
import { Watchdog } from "./watchdog.ts";

/** Reads the desired state. A failure is reported, and the speaker asks again. */
export type DesiredSource = () => Promise<SpeakerDesired>;

export interface SpeakerOptions {
  /** Directory of BIRD's files; empty after a boot. */
  readonly directory: string;
  readonly clock: Clock;
  readonly kernel: Kernel;
  readonly announced: AnnouncedTable;
  readonly log: (event: SpeakerEvent) => void;
  /** Name of BIRD's program; default `bird`. */
  readonly program?: string;
}

export type SpeakerEvent =
  | { readonly kind: "started"; readonly recovers: boolean }
  | { readonly kind: "reloaded" }
  | { readonly kind: "ended" }
  | { readonly kind: "stopped" }
  | { readonly kind: "failed"; readonly error: unknown };

export interface SpeakerStatus {
  /** One session per peering, in the same order. */
  readonly sessions: readonly BgpSession[];
  readonly peerings: readonly Peering[];
  readonly ignored: readonly IgnoredRoute[];
  /** Why BIRD is not in the desired state. */
  readonly problem?: string;
  readonly fix?: string | undefined;
}

const heartbeatMs = 1000;
const servedMs = bgpLimits.servedWithoutAgentSeconds * 1000;

export class BgpSpeaker {
  readonly #options: SpeakerOptions;
  readonly #bird: BirdProcess;
  readonly #served: Watchdog;
  /** Runs while the node has public addresses. */
  #heartbeat: Timer | undefined;
  readonly #lease: Watchdog;
  #leaseEndMs = Number.POSITIVE_INFINITY;
  readonly #runner: Runner;
  #desired: DesiredSource | undefined;
  #peerings: readonly Peering[] = [];
  #overrides: readonly NextHopOverride[] = [];
  #families: readonly Family[] = [];
  #control: ControlSocket | undefined;
  /** Configuration that the running process has. */
  #loaded: string | undefined;
  #problem: FabricError | undefined;

  constructor(options: SpeakerOptions) {
    this.#options = options;
    this.#bird = new BirdProcess(options.directory, options.clock, options.program);
    this.#runner = new Runner({
      action: "configure BGP",
      clock: options.clock,
      pass: () => this.#pass(),
      retryMs: bgpLimits.birdRetryMs,
      retryMaxMs: bgpLimits.birdRetryMaxMs,
      onFailure: (error) => this.#fail(error),
      hasOwnStatus: true,
    });
    const watchdog = (files: WatchdogFiles, statement: string) =>
      new Watchdog({
        files,
        statement,
        socket: this.#bird.socket,
        onEnded: () => this.#runner.request(),
        onFailure: (error) => options.log({ kind: "failed", error }),
      });
    this.#served = watchdog(this.#bird.served, rejectServed);
    this.#lease = watchdog(this.#bird.lease, "reject;");
  }

  /** Tells whether the table of announced routes has public addresses. BIRD announces those only while an agent runs. */
  setServing(isServing: boolean): void {
    if (isServing === (this.#heartbeat !== undefined) || this.#runner.isClosed) return;
    if (isServing) {
      const hold = () => this.#served.hold(servedMs);
      this.#heartbeat = every(heartbeatMs, this.#options.clock, hold);
      hold();
    } else this.#stopServing();
    this.#runner.request();
  }

  /** Sets the monotonic time from which BIRD announces nothing, also without an agent. Undefined: never. */
  setLeaseEnd(endMs = Number.POSITIVE_INFINITY): void {
    if (endMs === this.#leaseEndMs || this.#runner.isClosed) return;
    const hadEnded = this.#leaseLeftMs <= 0;
    this.#leaseEndMs = endMs;
    if (!this.#desired) return;
    this.#holdLease();
    if (hadEnded) this.#runner.request();
  }

  /** Sets the source of the desired state; undefined if the node has no peer. */
  setDesired(desired: DesiredSource | undefined): void {
    this.#desired = desired;
    this.#runner.request();
  }

  /** Undefined if the node has no peer. */
  async status(): Promise<SpeakerStatus | undefined> {
    if (!this.#desired) return undefined;
    const { showIgnored } = await import("./configuration.ts");
    await this.#runner.settled();
    const peerings = this.#peerings;
    const read = readSessions(await this.#tryAsk("show protocols all"), peerings);
    const ofBfd = peerings.some(({ bfd }) => bfd) ? await this.#tryAsk("show bfd sessions") : [];
    const sessions = withOverrides(
      withBfd(read, peerings, ofBfd, this.#options.clock.wallMs()),
      this.#overrides,
    );
    const routes = await Promise.all(this.#families.map((family) => this.#tryAsk(showIgnored(family))));
    const ignored = readIgnoredRoutes(routes.flat(), this.#peerings);
    return {
      sessions,
      peerings,
      ignored,
      ...(this.#problem && { problem: this.#problem.message, fix: this.#problem.fix }),
    };
  }

  /** Leaves BIRD running. */
  async close(): Promise<void> {
    if (this.#heartbeat) this.#served.hold(bgpLimits.servedAfterStopSeconds * 1000);
    this.#heartbeat?.cancel();
    await this.#runner.close();
    this.#control?.close();
  }

  async #pass(): Promise<void> {
    await (this.#desired ? this.#settle(await this.#desired()) : this.#stop());
    this.#problem = undefined;
    if (this.#desired) this.#runner.requestIn(bgpLimits.birdCheckMs);
  }

  async #settle(desired: SpeakerDesired): Promise<void> {
    const { birdConfiguration, scanHostRoutes } = await import("./configuration.ts");
    const { announced, log } = this.#options;
    const { logFile, served, lease } = this.#bird;
    const previous = this.#bird.configuration();
    const peerings = keepSessionIds(desired.peerings, previous);
    this.#peerings = peerings;
    this.#families = desired.families;
    const running = await this.#connect();
    const shown = (await running?.ask("show protocols all")) ?? [];
    const overrides = nextHopOverrides(readSessions(shown, peerings), desired.addresses);
    const text = birdConfiguration(
      { ...desired, peerings },
      { announced, logFile, withdrawalFiles: [served.withdrawal, lease.withdrawal] },
      overrides,
    );
    // Until the agent serves, the table may have the public addresses of an earlier run.
    if (this.#heartbeat && this.#served.endWithdrawal(servedMs)) this.#loaded = undefined;
    if (this.#leaseLeftMs > 0 && this.#lease.endWithdrawal(this.#leaseLeftMs)) this.#loaded = undefined;
    this.#holdLease();
    if (running && text === this.#loaded) {
      // BIRD has given up these sessions.
      for (const id of sessionsWithoutPort(shown)) await running.ask(`enable "${id}"`);
      return;
    }
    const recovers = this.#bird.wasStarted;
    if (text !== previous) await this.#bird.replaceConfiguration(text);
    if (changesRestartTime(previous, text)) {
      this.#control = undefined;
      running?.close();
      await this.#bird.kill();
    }
    const control = await this.#connect();
    if (control) {
      // Also where the file was unchanged: the agent may have ended before BIRD read it.
      await control.ask("configure");
      log({ kind: "reloaded" });
    } else {
      // Both sides connect after 0.75 to 1 s. If they meet, BIRD can close both connections and delete the routes.
      if (recovers) await this.#options.clock.sleep(bgpLimits.birdRestartPauseMs);
      this.#follow(await this.#bird.start({ recovers }));
      if (recovers) await Promise.all(scanHostRoutes.map((command) => this.#tryAsk(command)));
      log({ kind: "started", recovers });
    }
    this.#loaded = text;
    this.#overrides = overrides;
  }

  get #leaseLeftMs(): number {
    return this.#leaseEndMs - this.#options.clock.monotonicMs();
  }

  /** After the end of the lease, the last deadline stays as it is. */
  #holdLease(): void {
    const leftMs = this.#leaseLeftMs;
    if (!Number.isFinite(leftMs)) this.#lease.stop();
    else if (leftMs > 0) this.#lease.hold(leftMs);
  }

  #stopServing(): void {
    this.#heartbeat?.cancel();
    this.#heartbeat = undefined;
    this.#served.stop();
  }

  /** Returns undefined if BIRD does not run. */
  async #connect(): Promise<ControlSocket | undefined> {
    if (this.#control?.isOpen) return this.#control;
    this.#loaded = undefined;
    const control = await this.#bird.connect();
    if (control) this.#follow(control);
    return control;
  }

  /** Returns no lines if BIRD refuses or does not answer. */
  async #tryAsk(command: string): Promise<readonly string[]> {
    return (await this.#control?.ask(command).catch(() => undefined)) ?? [];
  }

  /** Starts BIRD again when it ends. */
  #follow(control: ControlSocket): void {
    if (this.#control === control) return;
    this.#control = control;
    detach(
      "watch BIRD",
      control.ended.then(() => {
        if (this.#runner.isClosed || this.#control !== control) return;
        this.#control = undefined;
        if (this.#desired) this.#options.log({ kind: "ended" });
        this.#runner.request();
      }),
    );
  }

  async #stop(): Promise<void> {
    if (!this.#bird.wasStarted) return;
    this.#stopServing();
    this.#lease.stop();
    this.#control?.close();
    this.#control = undefined;
    this.#loaded = undefined;
    await this.#bird.stop();
    await applyAll(this.#options.kernel, deleteLearned(await learnedRoutes(this.#options.kernel)));
    this.#bird.deleteFiles();
    this.#options.log({ kind: "stopped" });
  }

  #fail(error: unknown): void {
    const isNew = !isFabricError(error) || error.message !== this.#problem?.message;
    this.#problem = isFabricError(error)
      ? error
      : new FabricError("BGP_BIRD_START", `configure BGP: ${messageOf(error)}`, {
          cause: error,
        });
    if (isNew) this.#options.log({ kind: "failed", error });
  }
}
