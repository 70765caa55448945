/**
 * Finds the blocks and exceptions of a rule that contain an address, with one lookup per prefix length. Flow logs and the
 * search for refused flows decide thousands of connections, and a rule can have 20,000 ranges.
 */
import { type Cidr, cidrFamily, cidrFromIp, cidrPrefix, familyOf, type Ip } from "../base/addr/index.ts";
import type { PolicyPeer, PolicyRule } from "./network-policy.ts";

type Block = Extract<PolicyPeer, { kind: "block" }>;

const indexes = new WeakMap<PolicyRule, BlockIndex>();

export class BlockIndex {
  /** The peers of the rule that are no blocks. */
  readonly others: readonly Exclude<PolicyPeer, Block>[];
  /** The exceptions of each block with that range. */
  readonly #blocks = new Map<Cidr, ReadonlySet<Cidr>[]>();
  readonly #lengths = { 4: new Set<number>(), 6: new Set<number>() };

  /** Returns the same index for the same rule. */
  static of(rule: PolicyRule): BlockIndex {
    return indexes.getOrInsertComputed(rule, () => new BlockIndex(rule));
  }

  private constructor({ peers }: PolicyRule) {
    this.others = peers.filter((peer) => peer.kind !== "block");
    const none = new Set<Cidr>();
    for (const { cidr, except } of peers.filter((peer) => peer.kind === "block")) {
      this.#blocks.getOrInsert(cidr, []).push(except.length > 0 ? new Set(except) : none);
      for (const each of [cidr, ...except]) this.#lengths[cidrFamily(each)].add(cidrPrefix(each));
    }
  }

  /** Whether a block contains the address, and none of that block's exceptions does. */
  has(ip: Ip): boolean {
    const around = [...this.#lengths[familyOf(ip)]].map((length) => cidrFromIp(ip, length));
    return around.some((cidr) =>
      this.#blocks.get(cidr)?.some((exceptions) => !around.some((each) => exceptions.has(each))),
    );
  }
}
