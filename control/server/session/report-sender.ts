/**
 * Sends the server's report to its agents. The report has the server's time, so it changes twice a minute. Ten thousand
 * writes at once would hold up every view for a second, so the agents get it a slice at a time.
 *
 * Always holds: each agent ends up with the latest report, and a report that changes often starves none of them.
 */
import { create } from "@bufbuild/protobuf";
import type { Clock, Timer } from "../../../base/clock/index.ts";
import { ReportSchema } from "../../proto/gen/fabric_pb.ts";
import { frameOf } from "./send-queue.ts";

export interface ReportReceiver {
  report(frame: Uint8Array): void;
}

/** Ten thousand agents take 8 s. */
export const reportPace = { agents: 64, everyMs: 50 } as const;

export class ReportSender {
  readonly #receivers: () => Iterable<ReportReceiver>;
  readonly #clock: Clock;
  #latest: { readonly json: string; readonly frame: Uint8Array } | undefined;
  /** Receivers that lack the latest report, in the order of their wait. */
  readonly #behind = new Set<ReportReceiver>();
  #timer: Timer | undefined;

  constructor(receivers: () => Iterable<ReportReceiver>, clock: Clock) {
    this.#receivers = receivers;
    this.#clock = clock;
  }

  /** Does nothing if the report is unchanged. */
  update(json: string): void {
    if (json === this.#latest?.json) return;
    this.#latest = { json, frame: frameOf({ case: "report", value: create(ReportSchema, { json }) }) };
    for (const receiver of this.#receivers()) this.#behind.add(receiver);
    if (!this.#timer) this.#sendSlice();
  }

  /** Sends the latest report at once, for an agent that has joined. */
  sendTo(receiver: ReportReceiver): void {
    this.#behind.delete(receiver);
    if (this.#latest) receiver.report(this.#latest.frame);
  }

  close(): void {
    this.#timer?.cancel();
    this.#behind.clear();
  }

  #sendSlice(): void {
    for (const receiver of this.#behind.values().take(reportPace.agents)) this.sendTo(receiver);
    this.#timer =
      this.#behind.size > 0 ? this.#clock.setTimer(reportPace.everyMs, () => this.#sendSlice()) : undefined;
  }
}
