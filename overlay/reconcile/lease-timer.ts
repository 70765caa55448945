/**
 * Keeps the timeout of the fence (nft/fence.ts) at the end of the node lease. A renewal waits for no pass, because a pass may
 * need the disk, and starts no process.
 */
import type { Clock } from "../../base/clock/index.ts";
import type { Kernel } from "../../kernel/index.ts";
import { hasSegment } from "../backends/index.ts";
import type { NodeDesired } from "../desired.ts";
import { nftFamily, nftTableName } from "../entry/ownership.ts";
import { leaseElements, leaseSet } from "../nft/fence.ts";
import { frameFamily } from "../nft/segment.ts";
import { type KernelFailure, problemOf } from "../problem.ts";

export class LeaseTimer {
  readonly #kernel: Pick<Kernel, "nftRenewElements">;
  readonly #clock: Clock;
  #endMs = 0;
  /** The families of the tables that have the set. */
  #families: readonly string[] = [];
  #isBehind = true;

  constructor(kernel: Pick<Kernel, "nftRenewElements">, clock: Clock) {
    this.#kernel = kernel;
    this.#clock = clock;
  }

  get leftMs(): number {
    return Math.max(0, this.#endMs - this.#clock.monotonicMs());
  }

  /** Writes a new end at once. After a failure, as for a table that does not exist yet, `catchUp` does. */
  async follow({
    networks,
    leaseEndMs,
  }: Pick<NodeDesired, "networks" | "leaseEndMs">): Promise<KernelFailure[]> {
    const families = networks.some(hasSegment) ? [nftFamily, frameFamily] : [nftFamily];
    this.#families = leaseEndMs === undefined ? [] : families;
    if (leaseEndMs === undefined || leaseEndMs === this.#endMs) return [];
    this.#endMs = leaseEndMs;
    return this.catchUp(true);
  }

  /** Writes the timeout if the tables may have another one, or the last attempt has failed. */
  async catchUp(isOutdated: boolean): Promise<KernelFailure[]> {
    if (!isOutdated && !this.#isBehind) return [];
    this.#isBehind = false;
    const renew = async (family: string) => {
      const set = { family, table: nftTableName, set: leaseSet };
      try {
        await this.#kernel.nftRenewElements?.(set, leaseElements(this.leftMs));
        return [];
      } catch (error) {
        this.#isBehind = true;
        return problemOf(`nft set ${family} ${nftTableName} ${leaseSet}`, error);
      }
    };
    return (await Promise.all(this.#families.map(renew))).flat();
  }
}
