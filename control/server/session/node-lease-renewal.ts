/**
 * Renews a node lease when heartbeats arrive. The reply names the heartbeat that triggered it. The
 * agent counts its right to allocate from the time it sent that heartbeat, so network delays never make the right last
 * too long.
 */
import type { Clock } from "../../../base/clock/index.ts";
import { type FabricError, isFabricError } from "../../../base/errors/index.ts";
import type { NodeLease } from "../../../ipam/index.ts";
import type { PoolService } from "../calls/pool-service.ts";

export interface NodeLeaseRenewalOptions {
  readonly pools: Pick<PoolService, "renewNode">;
  readonly clock: Clock;
  readonly random: () => number;
  readonly renewEveryMs: number;
  readonly onRenewed: (sequence: bigint, nodeLease: NodeLease) => void;
  /** Called when the node lease has ended because the node was removed or replaced. */
  readonly onEnded: (error: FabricError) => void;
  readonly onFailure: (error: unknown) => void;
}

export class NodeLeaseRenewal {
  readonly #options: NodeLeaseRenewalOptions;
  readonly #node: string;
  #nodeLease: NodeLease;
  #dueAtMs: number;
  #isBusy = false;

  constructor(node: string, nodeLease: NodeLease, options: NodeLeaseRenewalOptions) {
    this.#node = node;
    this.#nodeLease = nodeLease;
    this.#options = options;
    this.#dueAtMs = this.#nextDueMs();
  }

  get epoch(): number {
    return this.#nodeLease.epoch;
  }

  heartbeat(sequence: bigint): void {
    const { clock, pools, onRenewed, onEnded, onFailure } = this.#options;
    if (this.#isBusy || clock.monotonicMs() < this.#dueAtMs) return;
    this.#isBusy = true;
    pools
      .renewNode(this.#node, this.#nodeLease.epoch)
      .then((nodeLease) => {
        this.#nodeLease = nodeLease;
        this.#dueAtMs = this.#nextDueMs();
        onRenewed(sequence, nodeLease);
      })
      .catch((error: unknown) =>
        isFabricError(error, "IPAM_STALE_EPOCH") ? onEnded(error) : onFailure(error),
      )
      .finally(() => {
        this.#isBusy = false;
      });
  }

  /** Spreads renewals, because all agents join within a second after a server restart. */
  #nextDueMs(): number {
    const { clock, random, renewEveryMs } = this.#options;
    return (
      clock.monotonicMs() + Math.min(renewEveryMs, this.#nodeLease.reclaimAfterMs / 10) * (0.5 + random() / 2)
    );
  }
}
