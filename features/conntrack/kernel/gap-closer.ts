/**
 * Ends the flows that got in while another program had removed or changed the rules (refused-flow.ts). Callers report a
 * repair after the kernel has the rules again. Loaded at the first repair.
 *
 * A search refuses the packets of such flows (ended-table.ts), and only then deletes them from conntrack. It is repeated
 * with doubling pauses, because a flow that Linux did not track appears only with its next packet. From the third search
 * on, only connections that were picked up are judged, so that a later change of policies ends no flow.
 */
import type { Ip } from "../../../base/addr/index.ts";
import type { Clock, Timer } from "../../../base/clock/index.ts";
import type { Flow, Kernel } from "../../../kernel/index.ts";
import type { FabricNetwork } from "../../../overlay/index.ts";
import { type KernelFailure, problemOf, TableKeeper, type TableKernel } from "../../../overlay/index.ts";
import { endedElements, endedTable } from "./ended-table.ts";
import { judgeFlow, type Opening } from "./refused-flow.ts";

export const gapLimits = {
  /** Time for which the packets of an ended TCP connection get a reset; longer than the default of TCP keepalive. */
  endedTcpMs: 3 * 3_600_000,
  /** Time for which an ended UDP flow is refused in both directions, so that a late reply cannot open it again. */
  endedUdpMs: 3000,
  /** Ended flows whose packets are refused in both directions; further ones are only deleted from conntrack. */
  endedFlowsMax: 16_384,
  /** Searches for refused flows after a repair of the rules; the pauses between them double from one second. */
  gapSearchesMax: 14,
} as const;

const firstPauseMs = 1000;
const retryMs = 5000;
const thoroughSearches = 2;

/** The rules of this moment. */
export interface GapRules {
  readonly networks: readonly FabricNetwork[];
  refuses(opening: Opening): boolean;
}

export interface GapCloserOptions {
  readonly kernel: TableKernel & Pick<Kernel, "deleteFlows" | "addresses">;
  readonly clock: Clock;
  /** `withPolicies` is false while only the isolation of networks was missing. */
  readonly rules: (hostAddresses: ReadonlySet<Ip>, withPolicies: boolean) => Promise<GapRules>;
  readonly onEnded: (flows: number) => void;
}

export class GapCloser {
  readonly #options: GapCloserOptions;
  readonly #keeper: TableKeeper;
  /** The elements of the table, by set and element. The next flush would lose them. */
  readonly #ended = new Map<string, { set: string; key: Buffer; untilMs: number }>();
  /** Searches since the last repair, and since the last one of the policies. */
  #searches = { any: 0, policies: Number.POSITIVE_INFINITY };
  #isTableLost = false;
  #turn: Promise<void> = Promise.resolve();
  #isQueued = false;
  #next: Timer | undefined;
  #removal: Timer | undefined;
  #removeAtMs = 0;
  #problem: KernelFailure | undefined;
  #isStopped = false;

  constructor(options: GapCloserOptions) {
    this.#options = options;
    this.#keeper = new TableKeeper({ kernel: options.kernel, tables: [endedTable] });
    this.#keeper.follow(options.clock, () => {
      this.#isTableLost = true;
      // The next search tries again, and reports the cause.
      this.#turn = this.#turn.then(() => this.#refuse([])).catch(() => undefined);
      return this.#turn;
    });
  }

  /** Resolves when the searches that are due have ended, with the failure of the last one. */
  async settled(): Promise<KernelFailure | undefined> {
    await this.#turn;
    return this.#problem;
  }

  get problem(): KernelFailure | undefined {
    return this.#problem;
  }

  repaired(table: "isolation" | "policies"): void {
    this.#searches = { any: 0, policies: table === "policies" ? 0 : this.#searches.policies };
    this.#queue();
  }

  /** Takes over the table of an earlier run, whose elements expire by themselves. */
  inherit(): void {
    this.#removeIn(gapLimits.endedTcpMs);
  }

  /** The table stays. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all([this.#keeper.close(), this.#turn]);
    this.#next?.cancel();
    this.#removal?.cancel();
  }

  #queue(): void {
    if (this.#isQueued || this.#isStopped) return;
    this.#isQueued = true;
    this.#turn = this.#turn.then(async () => {
      this.#isQueued = false;
      this.#next?.cancel();
      // A repair during the search starts the count again.
      const searches = this.#searches;
      let pauseMs = retryMs;
      try {
        await this.#search(searches);
        this.#problem = undefined;
        pauseMs = firstPauseMs * 2 ** searches.any;
        searches.any += 1;
        searches.policies += 1;
      } catch (error) {
        this.#problem = problemOf("tracked flows", error);
      }
      if (searches.any < gapLimits.gapSearchesMax)
        this.#next = this.#options.clock.setTimer(pauseMs, () => this.#queue());
    });
  }

  async #search(searches: { readonly any: number; readonly policies: number }): Promise<void> {
    const { kernel, rules, onEnded } = this.#options;
    const hostAddresses = new Set((await kernel.addresses()).map(({ ip }) => ip));
    const { networks, refuses } = await rules(hostAddresses, searches.policies < gapLimits.gapSearchesMax);
    const isolation = await rules(hostAddresses, false);
    const verdictOf = (flow: Flow) => {
      if (flow.isPickedUp || searches.policies < thoroughSearches) return judgeFlow(flow, networks, refuses);
      return searches.any < thoroughSearches ? judgeFlow(flow, networks, isolation.refuses) : "keep";
    };
    const toEnd: Flow[] = [];
    let isAnyRefused = false;
    await kernel.deleteFlows((flow) => {
      const verdict = verdictOf(flow);
      isAnyRefused ||= verdict !== "keep";
      if (verdict === "end" && toEnd.length < gapLimits.endedFlowsMax) toEnd.push(flow);
      return false;
    });
    try {
      await this.#refuse(toEnd);
    } finally {
      if (isAnyRefused)
        onEnded(await kernel.deleteFlows((flow) => verdictOf(flow) !== "keep", { isRefused: true }));
    }
  }

  async #refuse(flows: readonly Flow[]): Promise<void> {
    const { clock } = this.#options;
    const { endedTcpMs, endedUdpMs, endedFlowsMax } = gapLimits;
    const nowMs = clock.monotonicMs();
    for (const flow of flows) {
      const untilMs = nowMs + (flow.protocol === "tcp" ? endedTcpMs : endedUdpMs);
      for (const [set, key] of endedElements(flow))
        this.#ended.set(`${set} ${key.toString("hex")}`, { set, key, untilMs });
    }
    for (const [key, { untilMs }] of this.#ended)
      if (untilMs <= nowMs || this.#ended.size > 2 * endedFlowsMax) this.#ended.delete(key);
    const isDue = flows.length > 0 || this.#isTableLost;
    this.#isTableLost = false;
    if (!isDue || this.#ended.size === 0) return;
    const elements = [...this.#ended.values()];
    const write = async () => {
      await this.#keeper.apply([endedTable]);
      for (const [set, own] of Map.groupBy(elements, (element) => element.set)) {
        const timed = own.map(({ key, untilMs }) => ({ key, timeoutMs: Math.ceil(untilMs - nowMs) }));
        await this.#keeper.renew(endedTable, set, timed);
      }
    };
    try {
      // The table may have gone a moment ago.
      await write().catch(write);
    } catch (error) {
      this.#isTableLost = true;
      throw error;
    }
    this.#removeIn(elements.reduce((last, { untilMs }) => Math.max(last, untilMs), 0) - nowMs);
  }

  #removeIn(delayMs: number): void {
    const { clock } = this.#options;
    const nowMs = clock.monotonicMs();
    this.#removeAtMs = Math.max(this.#removeAtMs, nowMs + delayMs);
    this.#removal?.cancel();
    const removal = clock.setTimer(this.#removeAtMs - nowMs, () => {
      this.#turn = this.#turn.then(async () => {
        if (this.#removal !== removal) return;
        // A table that stays is empty, and refuses nothing.
        await this.#keeper.apply([]).catch(() => undefined);
      });
    });
    this.#removal = removal;
  }
}
