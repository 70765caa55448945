/**
 * Follows the nodes that do not serve: those that are down, and those whose agent has a session but has not reported. An
 * agent connects early in its start, and reports only when it serves.
 *
 * Each new session is without a report for a moment. That counts only if the node was down before, or if it lasts. The
 * time counts from the end of the previous session, so that a restart does not add the node's grace to the new session's.
 *
 * After an outage of the store, every node gets the whole grace. A frozen leader of etcd can end all leases when it
 * resumes (etcd#15247), and the nodes are not to blame for that.
 */
import { isDeepStrictEqual } from "node:util";
import { reportLimits } from "../../process/limits.ts";
import { keepOnly, Onsets } from "./onsets.ts";

export interface NodePresence {
  readonly name: string;
  /** The revision since which it is live; undefined if it is down. */
  readonly liveSince: number | undefined;
  /** Its current session has sent no report. */
  readonly owesReport: boolean;
  /** The session of its report has ended, and only the lease still keeps it live. */
  readonly hasLeft?: boolean;
}

/** Precedes every revision. */
const beforeStart = 0;

export class NodeAbsences {
  readonly #onsets = new Onsets();
  /** By node: its `liveSince` when it last served, so that no time down is missed between two updates. */
  #served: Map<string, number> | undefined;
  #names: readonly string[] = [];
  #startedMs = 0;
  #storeMissedMs = Number.NEGATIVE_INFINITY;
  readonly #isAlone: boolean;

  /** @param isAlone there is no other server, so at its start all nodes are down without a fault of their own */
  constructor(isAlone: boolean) {
    this.#isAlone = isAlone;
  }

  update(nodes: readonly NodePresence[], nowMs: number): void {
    const isFirst = !this.#served;
    if (isFirst) this.#startedMs = nowMs;
    this.#served ??= new Map();
    const names = nodes.map(({ name }) => name);
    if (!isDeepStrictEqual(names, this.#names)) {
      keepOnly(this.#served, names);
      this.#names = names;
    }
    const absent: string[] = [];
    for (const { name, liveSince, owesReport, hasLeft } of nodes) {
      const serves = liveSince !== undefined && !owesReport;
      if (serves) this.#served.set(name, liveSince);
      else if (isFirst && !this.#isAlone && liveSince === undefined) this.#served.set(name, beforeStart);
      if (!serves || hasLeft) absent.push(name);
    }
    this.#onsets.update(absent, nowMs);
  }

  /** Notes that this server has no store now, so that no report can reach it. */
  missStore(nowMs: number): void {
    this.#storeMissedMs = nowMs;
  }

  /** Returns the optional field `sinceMs`. */
  since(name: string): { readonly sinceMs?: number } {
    return this.#onsets.of(name);
  }

  /** Returns true if the lack of this node's report is a problem. */
  isOverdue({ name, liveSince, owesReport }: NodePresence, nowMs: number): boolean {
    if (liveSince === undefined || !owesReport) return false;
    if (nowMs - this.#storeMissedMs < reportLimits.firstReportMs) return false;
    const wasDown = (this.#served?.get(name) ?? liveSince) !== liveSince;
    const { sinceMs = this.#onsets.has(name) ? this.#startedMs : nowMs } = this.since(name);
    return wasDown || nowMs - sinceMs >= reportLimits.firstReportMs;
  }
}
