/** Removes a node at its own request, which its certificate proves. Its agent has ended its session and its endpoints. */
import type { FabricBackend } from "../../../api/index.ts";
import { FabricError, isFabricError } from "../../../base/errors/index.ts";
import type { PoolAuthority } from "../../../ipam/index.ts";
import type { RegistryReads } from "../../../registry/index.ts";
import type { Store } from "../../../store/index.ts";

export interface DepartureParts {
  readonly store: Pick<Store, "revokeLease">;
  readonly registry: Pick<RegistryReads, "barrier" | "node" | "liveness">;
  readonly fabric: Pick<FabricBackend, "forgetNode">;
  readonly pools: Pick<PoolAuthority, "relinquish" | "nodeLeases">;
}

/** Succeeds for a node that is gone, so that a request can be repeated. @throws IPAM_STALE_EPOCH, IPAM_NODE_ALIVE */
export async function removeLeavingNode(
  { store, registry, fabric, pools }: DepartureParts,
  name: string,
  epoch: number,
) {
  await registry.barrier();
  const node = registry.node(name);
  if (!node) return;
  // A copy of the data directory must not free the addresses of the node that runs now.
  if (node.name !== name || node.fabric?.epoch !== epoch)
    throw new FabricError(
      "IPAM_STALE_EPOCH",
      `remove node "${name}": it has joined again from another data directory; run \`heddle node leave\` there`,
    );
  // The end of the session revokes it too, but may still be on its way.
  const lease = registry.liveness(name)?.lease;
  if (lease !== undefined)
    await store.revokeLease(lease).catch((error: unknown) => {
      if (!isFabricError(error, "STORE_LEASE_NOT_FOUND")) throw error;
    });
  // The earlier leases of an ephemeral name may belong to replaced machines, whose containers can still run.
  const wasEphemeral = (await pools.nodeLeases()).some((each) => each.node === name && each.isEphemeral);
  const force = !node.fabric.isEphemeral && !wasEphemeral;
  await fabric.forgetNode(name, { force, isLeaving: true });
  if (!force) await pools.relinquish(name, epoch);
  if (registry.node(name))
    throw new FabricError("IPAM_NODE_ALIVE", `remove node "${name}": it still has a session; try again`);
}
