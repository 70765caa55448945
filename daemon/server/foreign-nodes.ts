/**
 * The nodes that this server refuses because their addresses come from another store. They are the only evidence that a
 * store which looks new has replaced a lost one, so the status names them.
 *
 * A tenant's machine that knows a later state of this store is refused and reported in the same way.
 *
 * A node without containers is refused once and then joins as a new node. A node therefore counts from its second refusal.
 *
 * A node from a store that has replaced this one is refused in any case. It shows that this server is the outdated one.
 *
 * A store keeps its id when it moves to etcd. A node that has seen it there shows that an embedded store is a copy from before
 * the move, while the fabric may live on with other servers. This server then refuses all nodes, and begins no recovery.
 */
import { type ComponentStatus, statusRow } from "../../api/index.ts";
import type { Clock } from "../../base/clock/index.ts";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { outgrownFix } from "../../base/problems/index.ts";
import type { PoolAuthority, Testimony } from "../../ipam/index.ts";
import { hasReplaced, storeReplaced } from "../../store/index.ts";

/** A refused agent retries at least every 10 s. */
const forgetAfterMs = 14_000;
/** Maximum number of nodes that are remembered. */
const nodesMax = 1000;

export interface OwnStore {
  readonly id: string;
  readonly isShared: () => boolean;
  /** Called once, when a node shows that the store is a copy from before its move. */
  readonly onOutgrown: (refusal: FabricError) => void;
}

export class ForeignNodes {
  readonly #clock: Clock;
  readonly #refused = new Map<
    string,
    { readonly atMs: number; readonly isRepeated: boolean; readonly isOlder: boolean }
  >();
  readonly #store: OwnStore;
  /** The last node that came from the successor of this store. */
  #witness: string | undefined;
  /** The first node that has seen this embedded store on etcd. */
  #moveWitness: string | undefined;

  constructor(clock: Clock, store: OwnStore) {
    this.#store = store;
    this.#clock = clock;
  }

  /** Returns the same service, whose joins are observed. */
  watching<Pools extends Pick<PoolAuthority, "joinNode">>(pools: Pools): Pools {
    const joinNode: PoolAuthority["joinNode"] = async (node, ...known) => {
      if (hasReplaced(known[1] ?? "", this.#store.id)) {
        if (!known[2]?.isOfTenant) this.#witness = node;
        throw storeReplaced("this server");
      }
      this.#assertNotOutgrown(node, known[1], known[2]);
      try {
        const nodeLease = await pools.joinNode(node, ...known);
        this.#refused.delete(node);
        return nodeLease;
      } catch (error) {
        if (isFabricError(error, "IPAM_RECOVERY_STATE")) this.#note(node, error.details["isOlder"] === true);
        if (!isFabricError(error) || !error.code.startsWith("IPAM_RECOVER")) throw error;
        // The agent must not go back to a store that this one has replaced.
        const details = { ...error.details, storeId: this.#store.id };
        throw new FabricError(error.code, error.summary, { fix: error.fix, details, cause: error });
      }
    };
    return { ...pools, joinNode };
  }

  /** True if the fabric lives on without this server, so that a recovery here must not be finished. */
  get isOutdated(): boolean {
    return (this.#moveWitness ?? this.#witness) !== undefined;
  }

  /** Returns undefined while no node is refused. */
  component(): ComponentStatus | undefined {
    const node = this.#moveWitness ?? this.#witness;
    const kind = this.#moveWitness === undefined ? "recovered" : "moved";
    if (node !== undefined) return statusRow("recovery", [{ code: "etcd-replaced", facts: { kind, node } }]);
    this.#forgetOld();
    const nodes = [...this.#refused].flatMap(([node, { isRepeated }]) => (isRepeated ? node : [])).toSorted();
    if (nodes.length === 0) return undefined;
    // Otherwise the backup or the recovery that the other nodes need admits these too.
    const isOlder = nodes.every((each) => this.#refused.get(each)?.isOlder);
    return statusRow("recovery", [
      { code: isOlder ? "tenant-nodes-newer" : "nodes-of-other-store", facts: { nodes } },
    ]);
  }

  #assertNotOutgrown(node: string, storeId: string | undefined, testimony: Testimony | undefined): void {
    const { id, isShared, onOutgrown } = this.#store;
    if (this.#moveWitness !== undefined) throw outgrown();
    if (storeId !== id || !testimony?.isStoreShared || isShared()) return;
    // A tenant must not be able to stop the fabric.
    if (testimony.isOfTenant) this.#note(node, true);
    else {
      this.#moveWitness = node;
      onOutgrown(outgrown());
    }
    throw outgrown();
  }

  #note(node: string, isOlder: boolean): void {
    this.#forgetOld();
    const isRepeated = this.#refused.has(node);
    if (isRepeated || this.#refused.size < nodesMax)
      this.#refused.set(node, { atMs: this.#clock.monotonicMs(), isRepeated, isOlder });
  }

  #forgetOld(): void {
    const oldestMs = this.#clock.monotonicMs() - forgetAfterMs;
    for (const [node, { atMs }] of this.#refused) if (atMs < oldestMs) this.#refused.delete(node);
  }
}

function outgrown(): FabricError {
  return new FabricError(
    "STORE_REPLACED",
    "join this server: its store is a copy from before the move to etcd",
    {
      fix: `on that server's host: ${outgrownFix}`,
    },
  );
}
