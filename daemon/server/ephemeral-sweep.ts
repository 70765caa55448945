/**
 * Forgets the ephemeral nodes that are not alive and have no node lease. Each pass derives them from the store, so a crash
 * or the election of another server loses none. Retired leases stay in the address plan until they end by themselves.
 *
 * Cost: one read per pass, and two more while an ephemeral node is down.
 */
import { type Clock, Runner } from "../../base/clock/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import { EphemeralNodes, type EphemeralRecord, type Evict, trustLimits } from "../../control/index.ts";
import { ipamKeys, isGathering, PoolAuthority } from "../../ipam/index.ts";
import { type Registry, RegistryWriter } from "../../registry/index.ts";
import { parseRecord, type Store, type StoreItem } from "../../store/index.ts";

const intervalMs = 5000;

export interface EphemeralSweepOptions {
  readonly store: Store;
  readonly registry: Registry;
  readonly clock: Clock;
  readonly onForgotten: (node: string) => void;
  readonly onFailure: (error: unknown) => void;
}

/** Retires the node's lease, so that its blocks wait it out, and ends everything else that the node has. */
export function evictionFrom(registry: Registry, clock: Clock): Evict {
  return async (node, store) => {
    await new PoolAuthority(store, clock).forgetNode(node).catch((error: unknown) => {
      if (!isFabricError(error, "IPAM_NODE_NOT_FOUND")) throw error;
    });
    const writer = new RegistryWriter({ store, registry, clock });
    await registry.barrier();
    await writer.removeNode(node);
    // The worker that ends the sessions of a missing node may be slower than the next machine with this name.
    await Promise.all(registry.sessionsOfNode(node).map(({ id }) => writer.endSession(id)));
  };
}

export function sweepEphemeralNodes(options: EphemeralSweepOptions): Runner {
  const { store, registry, clock, onForgotten, onFailure } = options;
  const nodes = new EphemeralNodes(store, evictionFrom(registry, clock));
  /** By the revision of a mark: the time at which this server first saw it. */
  let seen = new Map<number, number>();

  function isStarting(node: string, mark: StoreItem | undefined): boolean {
    if (!mark || parseRecord<EphemeralRecord>(mark).state || registry.node(node)) return false;
    return clock.monotonicMs() - (seen.get(mark.modRevision) ?? 0) < trustLimits.unconnectedMaxMs;
  }

  async function pass(): Promise<void> {
    const marked = await nodes.list();
    const revisions = marked.flatMap(({ mark }) => mark?.modRevision ?? []);
    seen = new Map(revisions.map((revision) => [revision, seen.get(revision) ?? clock.monotonicMs()]));
    const names = new Set(marked.map(({ node }) => node));
    const unmarked = registry.nodes().filter(({ name, fabric }) => fabric?.isEphemeral && !names.has(name));
    const down = [...marked, ...unmarked.map(({ name }) => ({ node: name, mark: undefined }))].filter(
      ({ node, mark }) => !registry.isLive(node) && !isStarting(node, mark),
    );
    // During a recovery no node is alive, and the leases are not known yet.
    if (down.length === 0 || (await isGathering(store))) return;
    const leases = new Set(
      (await store.range(ipamKeys.nodes, { keysOnly: true })).items.map(({ key }) => key),
    );
    for (const each of down) {
      const key = ipamKeys.node(each.node);
      const isVoid = !each.mark || parseRecord<EphemeralRecord>(each.mark).state === "ending";
      if (!isVoid && leases.has(key)) continue;
      if (await nodes.remove(each, isVoid ? [] : [{ key, exists: false }])) onForgotten(each.node);
    }
  }

  const runner = new Runner({ action: "forget ephemeral nodes", clock, pass, intervalMs, onFailure });
  runner.start();
  return runner;
}
