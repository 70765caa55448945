/**
 * The flows that this node's audit policies would have refused, and whether some are missing. An operator enforces a
 * policy because this list is empty, so a loss shows for as long as the lost record would have.
 */
import type { Clock } from "../../../base/clock/index.ts";
import { flowLogLimits } from "../collector/limits.ts";
import { type FlowRecord, FlowTable } from "./flow-table.ts";

const causes = {
  flood: "too many flows that audit policies would refuse; some of the last hour are missing",
  restart: "an agent's restart within the last hour has lost the earlier records of audit policies",
} as const;

export class AuditLog {
  readonly #clock: Clock;
  readonly #table = new FlowTable();
  readonly #lostAtMs = new Map<keyof typeof causes, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(record: FlowRecord): void {
    const { evicted } = this.#table;
    this.#table.add(record);
    if (this.#table.evicted > evicted) this.lost("flood");
  }

  lost(cause: keyof typeof causes, atMs = this.#clock.wallMs()): void {
    this.#lostAtMs.set(cause, atMs);
  }

  records(): readonly FlowRecord[] {
    return this.#table.recordsSince(this.#oldestMs);
  }

  gaps(): readonly string[] {
    return [...this.#lostAtMs].flatMap(([cause, atMs]) => (atMs >= this.#oldestMs ? causes[cause] : []));
  }

  get #oldestMs(): number {
    return this.#clock.wallMs() - flowLogLimits.refusalKeepMs;
  }
}
