/** Runs the passes of a duty: on request, again after a failure, and at an interval that heals a restored store. */
import { type Clock, Runner } from "../../base/clock/index.ts";
import { type Fault, faultOf } from "../../base/errors/index.ts";
import type { Log } from "../../daemon/process/index.ts";

export const passLimits = {
  /** Interval between the passes of a Kubernetes duty while nothing changes. */
  dutyEveryMs: 60_000,
  /** Delay after a pass that failed or left work undone. */
  dutyRetryMs: 3000,
} as const;

interface PassContext {
  readonly cluster: string;
  readonly clock: Clock;
  readonly log: Log;
  /** False if no row of the status shows `problems`. */
  readonly hasOwnStatus?: boolean;
}

export class DutyRunner extends Runner {
  /** @param action starts the text of a problem, for example `forget deleted nodes` */
  constructor(action: string, context: PassContext, pass: () => Promise<"done" | "again">) {
    const { cluster, clock, log, hasOwnStatus = true } = context;
    super({
      action,
      clock,
      pass: async () => (await pass()) === "again" && this.requestIn(passLimits.dutyRetryMs),
      intervalMs: passLimits.dutyEveryMs,
      retryMs: passLimits.dutyRetryMs,
      onFailure: (error, failures) => failures === 1 && log.warn({ error, cluster }, `${action}; retrying`),
      hasOwnStatus,
    });
  }

  /** A pass can cause the next request without any I/O, so the event loop gets a turn between the two. */
  override request(): void {
    if (this.isRunning) this.requestIn(0);
    else super.request();
  }

  problems(): readonly Fault[] {
    return this.failure ? [faultOf(this.failure.error, `${this.failure.action}: `)] : [];
  }
}
