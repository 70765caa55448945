/**
 * The nodes that this server refuses because their addresses come from another store. They are the only evidence that a
 * store which looks new has replaced a lost one, so the status names them.
 *
 * A node without containers is refused once and then joins as a new node. A node therefore counts from its second refusal.
 *
 * A node from a store that has replaced this one is refused in any case. It shows that this server is the outdated one.
 */
import { type ComponentStatus, statusRow } from "../../api/index.ts";
import type { Clock } from "../../base/clock/index.ts";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { count, someOf } from "../../base/text/index.ts";
import { otherStoreFix, type PoolAuthority } from "../../ipam/index.ts";
import { hasReplaced, storeReplaced } from "../../store/index.ts";

/** A refused agent retries at least every 10 s. */
const forgetAfterMs = 14_000;
/** Maximum number of nodes that are remembered, and that the fix names. */
const nodesMax = 1000;
const namedMax = 5;

export class ForeignNodes {
  readonly #clock: Clock;
  readonly #refused = new Map<string, { readonly atMs: number; readonly isRepeated: boolean }>();
  readonly #storeId: string;
  /** The last node that came from the successor of this store. */
  #witness: string | undefined;

  constructor(clock: Clock, storeId: string) {
    this.#storeId = storeId;
    this.#clock = clock;
  }

  /** Returns the same service, whose joins are observed. */
  watching<Pools extends Pick<PoolAuthority, "joinNode">>(pools: Pools): Pools {
    const joinNode: PoolAuthority["joinNode"] = async (node, ...known) => {
      if (hasReplaced(known[1] ?? "", this.#storeId)) {
        this.#witness = node;
        throw storeReplaced("this server");
      }
      try {
        const nodeLease = await pools.joinNode(node, ...known);
        this.#refused.delete(node);
        return nodeLease;
      } catch (error) {
        if (isFabricError(error, "IPAM_RECOVERY_STATE")) this.#note(node);
        if (!isFabricError(error) || !error.code.startsWith("IPAM_RECOVER")) throw error;
        // The agent must not go back to a store that this one has replaced.
        const details = { ...error.details, storeId: this.#storeId };
        throw new FabricError(error.code, error.summary, { fix: error.fix, details, cause: error });
      }
    };
    return { ...pools, joinNode };
  }

  /** Returns undefined while no node is refused. */
  component(): ComponentStatus | undefined {
    if (this.#witness !== undefined)
      return statusRow("recovery", [
        {
          code: "etcd-replaced",
          summary: `node ${this.#witness} reports that the quorum was recovered without this server, whose store is outdated`,
          fix: "run `heddle down` here, and join this server to the recovered one again",
        },
      ]);
    this.#forgetOld();
    const nodes = [...this.#refused].flatMap(([node, { isRepeated }]) => (isRepeated ? node : [])).toSorted();
    if (nodes.length === 0) return undefined;
    return statusRow("recovery", [
      {
        code: "nodes-of-other-store",
        summary: `${count(nodes.length, "node is", "nodes are")} refused (${someOf(nodes)}), because containers there have addresses from another store`,
        fix: otherStoreFix(nodes.slice(0, namedMax)),
      },
    ]);
  }

  #note(node: string): void {
    this.#forgetOld();
    const isRepeated = this.#refused.has(node);
    if (isRepeated || this.#refused.size < nodesMax)
      this.#refused.set(node, { atMs: this.#clock.monotonicMs(), isRepeated });
  }

  #forgetOld(): void {
    const oldestMs = this.#clock.monotonicMs() - forgetAfterMs;
    for (const [node, { atMs }] of this.#refused) if (atMs < oldestMs) this.#refused.delete(node);
  }
}
