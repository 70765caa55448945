/**
 * Keeps a trace from serving as a port scanner. A probe tells an open port from a closed one, and starts behind the host's
 * firewall. So its targets are limited, and so is the rate of traces.
 */
import { isLoopback } from "../../base/addr/index.ts";
import type { Clock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import type { FabricView } from "../../daemon/agent/index.ts";
import type { TraceEnd } from "./facts.ts";

export const traceLimits = {
  /** Traces that a node starts without delay. */
  traceBurstMax: 10,
  /** Time between further ones. */
  traceIntervalMs: 500,
  /** A trace that would wait longer for its turn is refused. */
  traceWaitMaxMs: 3000,
  /** Instances of a service that one trace probes. */
  traceInstancesMax: 64,
} as const;

/** Whether every caller may probe the target: a container, or another node of the fabric. */
export function isFabricTarget(
  { kind, node, address }: TraceEnd,
  self: string,
  { nodes }: FabricView,
): boolean {
  if (node === undefined || isLoopback(address)) return false;
  // Clients can register nodes with any address in the catalog.
  return kind === "container" || (node !== self && nodes.get(node)?.fabric !== undefined);
}

/** Spaces traces by the generic cell rate algorithm (ITU-T I.371). A caller that traces one at a time is only delayed. */
export class TracePace {
  readonly #clock: Clock;
  /** The time at which all traces so far would have started without a burst. */
  #dueMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** @throws CONTROL_LIMIT */
  async wait(): Promise<void> {
    const { traceBurstMax, traceIntervalMs, traceWaitMaxMs } = traceLimits;
    const nowMs = this.#clock.monotonicMs();
    const dueMs = Math.max(this.#dueMs, nowMs) + traceIntervalMs;
    const waitMs = dueMs - nowMs - traceBurstMax * traceIntervalMs;
    if (waitMs > traceWaitMaxMs)
      throw new FabricError(
        "CONTROL_LIMIT",
        "start a trace: too many traces are waiting on the node; retry in a few seconds",
        {
          details: { limit: "traceWaitMaxMs", max: traceWaitMaxMs },
        },
      );
    this.#dueMs = dueMs;
    if (waitMs > 0) await this.#clock.sleep(waitMs);
  }
}
