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
  /** True for the node of a tenant. */
  readonly isConfined?: boolean;
  report(frame: Uint8Array, order: ReportOrder): void;
}

export const reportsAtOnceMax = 64;

export class ReportSender {
  readonly #receivers: () => Iterable<ReportReceiver>;
  #latest: { readonly json: string; readonly frame: Uint8Array; confined?: Uint8Array } | undefined;

  constructor(receivers: () => Iterable<ReportReceiver>) {
    this.#receivers = receivers;
  }

  /** Does nothing if the report is unchanged. */
  update(json: string): void {
    if (json === this.#latest?.json) return;
    this.#latest = { json, frame: frameOfReport(json) };
    let count = 0;
    for (const receiver of this.#receivers())
      this.sendTo(receiver, count++ < reportsAtOnceMax ? "at once" : "with the next heartbeat");
  }

  /** Sends the latest report, as for an agent that has joined. */
  sendTo(receiver: ReportReceiver, order: ReportOrder = "at once"): void {
    const latest = this.#latest;
    if (!latest) return;
    // The problems of public addresses name the services of all tenants.
    const confined = () =>
      (latest.confined ??= frameOfReport(
        JSON.stringify({ ...JSON.parse(latest.json), publicAddresses: undefined }),
      ));
    receiver.report(receiver.isConfined ? confined() : latest.frame, order);
  }
}

function frameOfReport(json: string): Uint8Array {
  return frameOf({ case: "report", value: create(ReportSchema, { json }) });
}
