/** Counts the calls of an agent that are in progress, to limit them and to find a moment at which no write would break. */
import { FabricError } from "../../base/errors/index.ts";
import type { ControlClientLimits } from "../limits.ts";

type CallLimits = Pick<ControlClientLimits, "callsMax" | "callsReserved">;

export class OpenCalls {
  readonly #limits: CallLimits;
  readonly #streams: () => number;
  #reads = 0;
  #writes = 0;

  /** `streams` returns the number of open HTTP streams, which count as calls. */
  constructor(limits: CallLimits, streams: () => number) {
    this.#limits = limits;
    this.#streams = streams;
  }

  /** True if every open call can be repeated at another server. */
  get areRepeatable(): boolean {
    return this.#writes + this.#streams() === 0;
  }

  /** The limit of watchers, while it is reached. */
  get reachedLimit(): number | undefined {
    return this.#open < this.#limits.callsMax ? undefined : this.#limits.callsMax;
  }

  get #open(): number {
    return this.#reads + this.#writes + this.#streams();
  }

  /** The clients of the API get less than this, in shares, so that containers still get addresses. @throws CONTROL_LIMIT */
  assertRoom(action: string): void {
    const max = this.#limits.callsMax + this.#limits.callsReserved;
    if (this.#open < max) return;
    throw new FabricError(
      "CONTROL_LIMIT",
      `${action}: ${max} calls are in progress; send fewer calls at a time`,
      {
        details: { limit: "callsMax", max },
      },
    );
  }

  /** Counts the call until it settles. Every request except a forwarded GET counts as a write. */
  async during<T>(request: object, call: () => Promise<T>): Promise<T> {
    const isRead = "method" in request && request.method === "GET";
    if (isRead) this.#reads += 1;
    else this.#writes += 1;
    try {
      return await call();
    } finally {
      if (isRead) this.#reads -= 1;
      else this.#writes -= 1;
    }
  }
}
