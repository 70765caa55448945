/**
 * A node's requests to the servers: claims and releases of blocks and single addresses. Each reply is journaled
 * before it takes effect.
 *
 * Invariants:
 * - At most one claim per pool is in progress, shared by all callers.
 * - A release is requested only after the journal says `releasing`, and the record stays until a server has
 *   confirmed it.
 */
import type { Cidr, Ip } from "../../base/addr/index.ts";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import type { BlockSource } from "../block-source.ts";
import type { BlockClaim, StaticClaim } from "../plan/claims.ts";
import { blockCidrs } from "./block.ts";
import type { CommitQueue } from "./commit-queue.ts";
import { FullPools } from "./full-pools.ts";
import type { NodeEffect } from "./node-messages.ts";
import { poolStatus } from "./pool-status.ts";
import { blocksToRegain, uncoveredLeases } from "./regain.ts";

type BlockNeed = Extract<NodeEffect, { readonly kind: "claim block" }>;

/** Concurrent claims of a node that returns after its lease. */
export const regainsAtOnceMax = 8;

/**
 * The only answer that proves another owner: the server has read another claim or a pin of that very address. A refused block
 * proves nothing, because servers refuse blocks from their memory, so the node then asks for each address in it.
 */
const proofOfOwner = "IPAM_ADDRESS_IN_USE";
/** The answers that a repetition would not change. After any other error the join fails, and the node tries again. */
const refusals: ReadonlySet<string> = new Set([
  "IPAM_POOL_EXHAUSTED",
  "IPAM_NETWORK_NOT_FOUND",
  "IPAM_REQUEST_INVALID",
  proofOfOwner,
  "IPAM_ADDRESS_RESERVED",
  "IPAM_ADDRESS_OUTSIDE",
]);

export class NodeClaims {
  readonly fullPools = new FullPools();
  readonly #source: BlockSource;
  readonly #queue: CommitQueue;
  readonly #claiming = new Map<Cidr, Promise<void>>();
  readonly #releasing = new Set<string>();

  constructor(source: BlockSource, queue: CommitQueue) {
    this.#source = source;
    this.#queue = queue;
  }

  /** Makes the claims in the effects. @throws the errors of the address plan, or IPAM_UNAVAILABLE */
  async claim(effects: readonly NodeEffect[]): Promise<void> {
    const outcomes = await Promise.allSettled(
      effects.map(async (effect) => {
        if (effect.kind === "claim static") {
          const { network, ip, owner } = effect;
          const claim = await this.#ask(network, () => this.#source.claimStatic({ network, ip, owner }));
          await this.#queue.run({ kind: "static claimed", claim });
        } else if (effect.kind === "claim block") {
          await this.#claimBlock(effect);
        }
      }),
    );
    for (const outcome of outcomes) if (outcome.status === "rejected") throw outcome.reason;
  }

  /**
   * Claims the blocks and addresses of the journal that no claim of this epoch covers. Returns the addresses that have
   * another owner. @throws IPAM_UNAVAILABLE, IPAM_STALE_EPOCH
   */
  async regain(joiningEpoch: number): Promise<ReadonlySet<Ip>> {
    await this.#regainEach(blocksToRegain(this.#queue.state, joiningEpoch), ({ network, pool, cidr }) => {
      // The server then returns this block, and no other, if the answer to an earlier attempt was lost.
      const held = [...this.#queue.state.blocks.keys()].filter((other) => other !== cidr);
      return this.#source.claimBlock({ network, pool, held, within: cidr, joiningEpoch });
    });
    const taken = await this.#regainEach(
      uncoveredLeases(this.#queue.state, joiningEpoch),
      ({ network, ip, owner }) => this.#source.claimStatic({ network, ip, owner, joiningEpoch }),
    );
    return new Set(taken.map(({ ip }) => ip));
  }

  /** Returns those that have another owner. */
  async #regainEach<T extends { readonly network: string }>(
    all: readonly T[],
    request: (each: T) => Promise<BlockClaim | StaticClaim>,
  ): Promise<readonly T[]> {
    const taken: T[] = [];
    const regain = async (each: T) => {
      try {
        await this.#queue.run({
          kind: "regained",
          claim: await this.#ask(each.network, () => request(each)),
        });
      } catch (error) {
        if (!isFabricError(error) || !refusals.has(error.code)) throw error;
        if (error.code === proofOfOwner) taken.push(each);
      }
    };
    for (let at = 0; at < all.length; at += regainsAtOnceMax) {
      const outcomes = await Promise.allSettled(all.slice(at, at + regainsAtOnceMax).map(regain));
      for (const outcome of outcomes) if (outcome.status === "rejected") throw outcome.reason;
    }
    return taken;
  }

  /** Makes the releases in the effects. A later tick retries failed ones. */
  async release(effects: readonly NodeEffect[]): Promise<void> {
    await Promise.all(effects.map((effect) => this.#release(effect)));
  }

  async #release(effect: NodeEffect): Promise<void> {
    if (effect.kind !== "release block" && effect.kind !== "release static") return;
    const id = effect.kind === "release block" ? effect.claim.cidr : effect.claim.ip;
    if (this.#releasing.has(id)) return;
    this.#releasing.add(id);
    try {
      if (effect.kind === "release block") {
        await this.#source.releaseBlock(effect.claim);
        await this.#queue.run({ kind: "block released", claim: effect.claim });
      } else {
        await this.#source.releaseStatic(effect.claim);
        await this.#queue.run({ kind: "static released", claim: effect.claim });
      }
    } catch {
      // The claim stays in the journal as `releasing`, so the release is tried again later.
    } finally {
      this.#releasing.delete(id);
    }
  }

  async #claimBlock({ network, pools, within }: BlockNeed): Promise<void> {
    let exhausted: unknown;
    for (const pool of this.fullPools.inOrder(pools)) {
      try {
        await this.#claimOnce(network, pool, within);
        return this.fullPools.delete(pool);
      } catch (error) {
        if (!isFabricError(error, "IPAM_POOL_EXHAUSTED")) throw error;
        if (within === undefined) this.fullPools.add(network, pool);
        exhausted ??= error;
      }
    }
    throw this.#exhausted(network, pools, exhausted);
  }

  /** Joins the claim in progress, or starts one. A caller that needs another block calls again. */
  #claimOnce(network: string, pool: Cidr, within: Cidr | undefined): Promise<void> {
    const pending = this.#claiming.get(pool);
    if (pending) return pending;
    const claiming = this.#claimNow(network, pool, within).finally(() => this.#claiming.delete(pool));
    this.#claiming.set(pool, claiming);
    return claiming;
  }

  async #claimNow(network: string, pool: Cidr, within: Cidr | undefined): Promise<void> {
    const held = blockCidrs(this.#queue.state.blocks.values(), pool);
    const request = { network, pool, held, ...(within !== undefined && { within }) };
    const claim = await this.#ask(network, () => this.#source.claimBlock(request));
    await this.#queue.run({ kind: "block claimed", claim });
  }

  /** Passes on errors of the address plan; any other error means that the servers are unreachable. */
  async #ask<T>(network: string, request: () => Promise<T>): Promise<T> {
    try {
      return await request();
    } catch (cause) {
      if (isFabricError(cause) && cause.code.startsWith("IPAM_")) throw cause;
      throw new FabricError(
        "IPAM_UNAVAILABLE",
        `claim addresses of network "${network}": this node has no free address and no server responds`,
        { fix: "restore the connection to a server", cause, details: { network } },
      );
    }
  }

  #exhausted(network: string, pools: readonly Cidr[], cause: unknown): FabricError {
    const own = poolStatus(this.#queue.state, network, undefined).filter(({ pool }) => pools.includes(pool));
    const total = (key: "used" | "quarantined") => own.reduce((sum, each) => sum + each[key], 0);
    const here =
      own.length === 0
        ? []
        : [
            `this node has ${total("used")} in use and ${total("quarantined")} in quarantine after their release`,
          ];
    const known = cause instanceof FabricError ? cause : undefined;
    return new FabricError("IPAM_POOL_EXHAUSTED", [known?.message ?? "", ...here].join("; "), {
      cause,
      details: { ...known?.details, network },
    });
  }
}
