/**
 * The flows that this node's audit policies would have refused, and whether some are missing. An operator enforces a
 * policy because this list is empty, so a loss must show. The kernel counts every packet, and samples only some.
 */
import type { Clock, Timer } from "../../../base/clock/index.ts";
import { flowLogLimits } from "../../process/flows/limits.ts";
import { type FlowRecord, FlowTable } from "./flow-table.ts";

export class AuditLog {
  readonly #clock: Clock;
  readonly #counted: () => number;
  readonly #table = new FlowTable();
  /** Packets that were sampled, or are known to be lost. */
  #accounted = 0;
  #lostAtMs = Number.NEGATIVE_INFINITY;
  #timer: Timer | undefined;

  /** `counted` returns the kernel's count of all such packets. */
  constructor(clock: Clock, counted: () => number) {
    this.#clock = clock;
    this.#counted = counted;
  }

  add(record: FlowRecord): void {
    const { evicted } = this.#table;
    this.#table.add(record);
    if (this.#table.evicted > evicted) this.#lostAtMs = this.#clock.wallMs();
  }

  /** Counts a packet that the kernel has passed on. A loss is looked for soon, so that it ages like a record. */
  sampled(): void {
    this.#accounted++;
    this.#timer ??= this.#clock.setTimer(flowLogLimits.sameTimeMs, () => {
      this.#timer = undefined;
      void this.#findLoss();
    });
  }

  records(): readonly FlowRecord[] {
    this.#table.forgetBefore(this.#clock.wallMs() - flowLogLimits.refusalKeepMs);
    return this.#table.records();
  }

  async gaps(): Promise<readonly string[]> {
    await this.#findLoss();
    const isRecent = this.#clock.wallMs() - this.#lostAtMs < flowLogLimits.refusalKeepMs;
    return isRecent ? ["some flows that audit policies would refuse were not recorded in the last hour"] : [];
  }

  close(): void {
    this.#timer?.cancel();
  }

  async #findLoss(): Promise<void> {
    const counted = this.#counted();
    // The newest samples may still be on their way.
    if (counted > this.#accounted) await this.#clock.sleep(flowLogLimits.countDelayMs);
    if (counted <= this.#accounted) return;
    this.#accounted = counted;
    this.#lostAtMs = this.#clock.wallMs();
  }
}
