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
  readonly #nodes = new Map<string, () => readonly { readonly ip: Ip }[]>();
  /** Address → node → the last revision at which the node had leased it. */
  readonly #leased = new Map<Ip, Map<string, number>>();

  constructor(truth: Truth) {
    this.#truth = truth;
  }

  /** `leases` returns the addresses that the node has leased at the moment. */
  follow(node: string, leases: () => readonly { readonly ip: Ip }[]): void {
    this.#nodes.set(node, leases);
  }

  noteLeases(): void {
    for (const [node, leases] of this.#nodes)
      for (const { ip } of leases())
        this.#leased.set(ip, (this.#leased.get(ip) ?? new Map()).set(node, this.#truth.revision));
  }

  /** Whether another node has leased or claimed the address at some time from this revision on. */
  hadOtherOwner(ip: Ip, node: string, since: number): boolean {
    const truth = this.#truth;
    // A node can lease an address and report it between two checks of the invariants.
    this.noteLeases();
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
