/**
 * Keeps the list of the host's rules that the cache does not know. A reading starts processes, so it follows only a change,
 * and a pause follows it.
 */
import type { Clock } from "../../../base/clock/index.ts";
import { detach, forEachEvent, reportDefect } from "../../../base/defects/index.ts";
import { isFabricError } from "../../../base/errors/index.ts";
import type { Kernel, TrafficControl } from "../../../kernel/index.ts";
import { fastPathLimits } from "./limits.ts";
import type { Unknown } from "./placement.ts";

export interface FirewallReading {
  readonly rules: readonly Unknown[];
  /** Rules that may exist, but could not be listed. */
  readonly unread: readonly string[];
  readonly filtersBridges: boolean;
}

export interface FirewallWatchOptions {
  readonly kernel: Pick<Kernel, "events">;
  readonly control: Pick<TrafficControl, "outlineLegacyTables">;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  read(): Promise<FirewallReading>;
  onChange(): Promise<void>;
}

const action = "read the host's firewall for the fast path";
const noReading: FirewallReading = { rules: [], unread: ["the host's firewall"], filtersBridges: true };
const pausePerReading = 9;

export class FirewallWatch {
  readonly #options: FirewallWatchOptions;
  #reading = noReading;
  #legacyTables = "";
  #isStale = false;
  #isBusy = true;

  constructor(options: FirewallWatchOptions) {
    this.#options = options;
    const events = options.kernel.events(["nft any table"], options.signal);
    forEachEvent("follow the host's firewall for the fast path", events, () => this.#suspect());
  }

  get unknownRules(): readonly Unknown[] {
    const { rules, unread } = this.#reading;
    const host = { kind: "host" } as const;
    return [...unread.map((what) => ({ what: `${what}, which could not be read`, reach: host })), ...rules];
  }

  get filtersBridges(): boolean {
    return this.#reading.filtersBridges;
  }

  /** Takes the first reading, without `onChange`. */
  async start(): Promise<void> {
    await this.#read();
    this.#isBusy = false;
    if (this.#isStale) this.#suspect();
  }

  /** Notices most changes of iptables-legacy, which sends no notifications. @throws KERNEL_REFUSED */
  watch(): void {
    const outline = this.#options.control.outlineLegacyTables();
    if (outline !== this.#legacyTables) this.#suspect();
  }

  /** A chain may follow its link to a new name. */
  onLinksChanged(): void {
    if (this.#reading.rules.some(({ reach }) => reach.kind === "links")) this.#suspect();
  }

  /** Reads again if the last reading may be wrong without a sign of it. */
  doubt(): void {
    if (this.#legacyTables !== "" || this.#reading.unread.length > 0) this.#suspect();
  }

  #suspect(): void {
    this.#isStale = true;
    if (!this.#isBusy) detach(action, this.#follow());
  }

  async #follow(): Promise<void> {
    const { clock, signal, onChange } = this.#options;
    this.#isBusy = true;
    try {
      while (this.#isStale && !signal.aborted) {
        const startMs = clock.monotonicMs();
        const before = JSON.stringify(this.#reading);
        await this.#read();
        const pauseMs = (clock.monotonicMs() - startMs) * pausePerReading;
        if (JSON.stringify(this.#reading) !== before)
          await onChange().catch((error) => reportDefect(action, error));
        await clock
          .sleep(Math.min(pauseMs, fastPathLimits.fastPathRulesPauseMaxMs), signal)
          .catch(() => undefined);
      }
    } finally {
      this.#isBusy = false;
    }
  }

  async #read(): Promise<void> {
    this.#isStale = false;
    try {
      this.#legacyTables = this.#options.control.outlineLegacyTables();
      this.#reading = await this.#options.read();
    } catch (error) {
      this.#reading = noReading;
      if (!isFabricError(error)) reportDefect(action, error);
    }
  }
}
