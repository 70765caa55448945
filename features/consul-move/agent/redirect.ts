/**
 * Turns the redirect of this host on and off. New connections change sides at once. An older one is reset when it is between two
 * requests or only waits for a change, as when Consul's agent restarts; its client then connects again.
 */
import { existsSync, rmSync } from "node:fs";
import type { Clock } from "../../../base/clock/index.ts";
import { covers, type HostPort, isWildcard } from "../../../daemon/index.ts";
import type { Kernel, TcpConnection } from "../../../kernel/index.ts";
import { TableKeeper, type TableKernel, tableScript } from "../../../overlay/index.ts";
import { declared } from "../declared.ts";
import { isOwnSource } from "../host/local-consul.ts";
import type { MoveFiles } from "../host/move-files.ts";
import { spareOffset } from "../host/places.ts";
import { consulMoveLimits } from "../limits.ts";
import { type RedirectedPorts, type RedirectForm, redirectTable } from "./redirect-table.ts";

const lookEveryMs = 5;
const repairPauseMs = 50;
/** A client that has paused for this long is unlikely to send its next request at this moment. */
const pauseMinMs = 20;
/** A request that has had no answer for this long is a blocking query. */
const blockedMinMs = 1000;

/** Says whether a reset now costs the client no request. `part` grows from 0 to 1 during the wait. */
type Moment = (connection: TcpConnection, part: number) => boolean;

/** A busy client never pauses, so any moment between two of its requests must do in the end. */
const isBetweenRequests: Moment = ({ receivedAgoMs, sentAgoMs }, part) =>
  sentAgoMs < receivedAgoMs ? sentAgoMs >= (part < 0.5 ? pauseMinMs : 0) : receivedAgoMs >= blockedMinMs;

/** Heddle's own connections close by themselves after their next response. */
const isUnused: Moment = ({ receivedAgoMs, sentAgoMs }, part) =>
  part >= 0.8 && Math.min(receivedAgoMs, sentAgoMs) >= blockedMinMs;

export interface RedirectOptions {
  readonly kernel: TableKernel & Pick<Kernel, "resetConnections">;
  readonly clock: Clock;
  readonly files: MoveFiles;
  readonly ports: RedirectedPorts;
}

export class Redirect {
  readonly #options: RedirectOptions;
  readonly #keeper: TableKeeper;
  /** Undefined while the kernel's table is unknown. */
  #form: RedirectForm | undefined;
  #hasDns = false;

  constructor(options: RedirectOptions) {
    this.#options = options;
    this.#keeper = new TableKeeper({ kernel: options.kernel, tables: [declared.tables.redirect] });
  }

  /** True from the start of `turnOn` to the end of `turnOff`, also across restarts. */
  get isOn(): boolean {
    return existsSync(this.#options.files.paths.redirect);
  }

  /** DNS needs no hold, so it changes sides only with a decision. The next `restore` carries that out. */
  leadDns(toHeddle: boolean): void {
    if (toHeddle !== this.#hasDns) this.#form = undefined;
    this.#hasDns = toHeddle;
  }

  /** Calls the listener when another program has changed the table, so that it calls `restore`. */
  follow(listener: () => void): void {
    const repair = () => {
      this.#form = undefined;
      listener();
    };
    this.#keeper.follow(this.#options.clock, repair, repairPauseMs);
  }

  /** The table stays. */
  close(): Promise<void> {
    return this.#keeper.close();
  }

  /** Loads the table that `isOn` asks for, unless the kernel has it. Clients may have reached Consul without it. */
  async restore(): Promise<void> {
    if (this.#form !== undefined) return;
    if (!this.isOn) return this.#load("none");
    try {
      await this.#load("all");
      await this.#reset(this.#options.ports.http, () => true);
      this.#save();
    } catch (error) {
      this.#form = undefined;
      throw error;
    }
  }

  /** Afterwards only Heddle has connections to Consul. @throws KERNEL_NFT_REFUSED, KERNEL_REFUSED, FILES_WRITE_FAILED */
  async turnOn(): Promise<void> {
    if (this.isOn) return this.restore();
    this.#save();
    try {
      await this.#load("new");
      await this.#resetWhen(isBetweenRequests, this.#options.ports.http);
    } finally {
      this.#form = undefined;
    }
    await this.restore();
  }

  /** @param drain makes Heddle close each connection after its next response, and end its blocking queries */
  async turnOff(drain: () => void): Promise<void> {
    if (!this.isOn) return this.restore();
    const { files, ports } = this.#options;
    try {
      await this.#load("old");
      drain();
      await this.#resetWhen(
        isUnused,
        ports.http.map(({ ip, port }) => ({ ip, port: port + spareOffset })),
      );
    } finally {
      this.#form = undefined;
    }
    rmSync(files.paths.redirect, { force: true });
    await this.restore();
  }

  async #load(form: RedirectForm): Promise<void> {
    this.#form = form;
    // The set of recent connections is emptied only when the keeper takes the table over.
    if (form === "new" || form === "old") this.#keeper.invalidate();
    await this.#keeper
      .apply([redirectTable(this.#options.ports, form, this.#hasDns)])
      .catch((error: unknown) => {
        this.#form = undefined;
        throw error;
      });
  }

  #save(): void {
    const { files, ports } = this.#options;
    files.write("redirect", tableScript(redirectTable(ports, "all", this.#hasDns)));
  }

  async #resetWhen(isSafe: Moment, listeners: readonly HostPort[]): Promise<void> {
    const { clock } = this.#options;
    const startMs = clock.monotonicMs();
    for (;;) {
      const part = (clock.monotonicMs() - startMs) / consulMoveLimits.quietWaitMs;
      const isChosen = (each: TcpConnection) => part >= 1 || (each.queuedBytes === 0 && isSafe(each, part));
      if ((await this.#reset(listeners, isChosen)) === 0) return;
      await clock.sleep(lookEveryMs);
    }
  }

  /** Returns the number of the listeners' connections that are left. */
  async #reset(
    listeners: readonly HostPort[],
    isChosen: (connection: TcpConnection) => boolean,
  ): Promise<number> {
    let left = 0;
    await this.#options.kernel.resetConnections?.((connection) => {
      const { local, remoteIp } = connection;
      const isAccepted = (each: HostPort) =>
        isWildcard(each) ? each.port === local.port : covers(each, local);
      if (!listeners.some(isAccepted) || isOwnSource(remoteIp)) return false;
      if (isChosen(connection)) return true;
      left++;
      return false;
    });
    return left;
  }
}
