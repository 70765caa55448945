/** The simulation's own knowledge of who had an address, by which it judges duplicates and lost interfaces. */
import { cidrContains, hostCidr, type Ip } from "../../../base/addr/index.ts";
import { type BlockClaim, ipamKeys, type StaticClaim } from "../../../ipam/index.ts";
import { parseRecord } from "../../../store/index.ts";
import type { Truth } from "./truth.ts";

export class Owners {
  /** From a restore of the servers until a recovery has ended or the fabric has converged. */
  isStoreOld = false;
  /** The nodes that an old store has admitted before it met a witness. The manual names them as an exception. */
  readonly misled = new Set<string>();
  /** The revisions that wrote old claims again. Those show no owner. */
  readonly restores = new Set<number>();
  /** The nodes whose lease the operator has ended since the fabric last converged. That lease owns their addresses. */
  readonly forgotten = new Set<string>();
  readonly #truth: Truth;
  /** Address → node → the last revision at which the node had leased it. */
  readonly #leased = new Map<Ip, Map<string, number>>();

  constructor(truth: Truth) {
    this.#truth = truth;
  }

  noteLease(ip: Ip, node: string): void {
    this.#leased.set(ip, (this.#leased.get(ip) ?? new Map()).set(node, this.#truth.revision));
  }

  /** Whether another node has leased or claimed the address at some time from this revision on. */
  hadOtherOwner(ip: Ip, node: string, since: number): boolean {
    const truth = this.#truth;
    if ([...(this.#leased.get(ip) ?? [])].some(([other, at]) => other !== node && at >= since)) return true;
    return [...truth.keys(ipamKeys.blocks), ...truth.keys(ipamKeys.statics)]
      .flatMap((key) => truth.since(key, since))
      .filter(({ modRevision }) => !this.restores.has(modRevision))
      .map((item) => parseRecord<BlockClaim | StaticClaim>(item))
      .some(
        (claim) => claim.node !== node && cidrContains("ip" in claim ? hostCidr(claim.ip) : claim.cidr, ip),
      );
  }
}
