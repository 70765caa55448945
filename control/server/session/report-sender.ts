/**
 * Sends the server's report to its agents. The report has the server's time, so it changes twice a minute. Ten thousand
 * writes of their own would hold up every view, so most agents of a large fabric get it with the answer to a heartbeat.
 *
 * Always holds: each agent ends up with the latest report.
 */
import { create } from "@bufbuild/protobuf";
import { ReportSchema } from "../../proto/gen/fabric_pb.ts";
import { frameOf } from "./send-queue.ts";

export type ReportOrder = "at once" | "with the next heartbeat";

export interface ReportReceiver {
  report(frame: Uint8Array, order: ReportOrder): void;
}

export const reportsAtOnceMax = 64;

export class ReportSender {
  readonly #receivers: () => Iterable<ReportReceiver>;
  #latest: { readonly json: string; readonly frame: Uint8Array } | undefined;

  constructor(receivers: () => Iterable<ReportReceiver>) {
    this.#receivers = receivers;
  }

  /** Does nothing if the report is unchanged. */
  update(json: string): void {
    if (json === this.#latest?.json) return;
    const frame = frameOf({ case: "report", value: create(ReportSchema, { json }) });
    this.#latest = { json, frame };
    let count = 0;
    for (const receiver of this.#receivers())
      receiver.report(frame, count++ < reportsAtOnceMax ? "at once" : "with the next heartbeat");
  }

  /** Sends the latest report at once, for an agent that has joined. */
  sendTo(receiver: ReportReceiver): void {
    if (this.#latest) receiver.report(this.#latest.frame, "at once");
  }
}
