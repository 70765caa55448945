/**
 * Forgets the members of a cluster whose Node was deleted. Each pass compares all members with all Nodes, so a deletion counts
 * even if no server saw it. The API server confirms each absence once more before the node is forgotten.
 *
 * A node stays while its agent is alive: its Node may return with the next start of kubelet, or be missing only from a restored
 * etcd, and its pods must keep their addresses. A node that is not alive may still run containers too. It is therefore
 * forgotten without force, and its addresses stay reserved until its node lease has expired.
 */
import { isFabricError } from "../../../base/errors/index.ts";
import { someOf } from "../../../base/text/index.ts";
import { ClusterMembers } from "../../../control/index.ts";
import { isGathering } from "../../../ipam/index.ts";
import { RegistryWriter } from "../../../registry/index.ts";
import { DutyRunner } from "../duty-runner.ts";
import type { Duty, DutyContext } from "./duty.ts";
import { hasNode } from "./node-review.ts";

/** Time for which the agent of a deleted Node may run before the status reports it. Kubernetes ends its pod after a minute. */
export const deletedNodeAliveMs = 180_000;

export function forgetNodes(context: DutyContext): Duty {
  const { cluster, client, store, registry, pools, clock, log } = context;
  const members = new ClusterMembers(store);
  const writer = new RegistryWriter({ store, registry, clock });
  /** The deleted nodes that are still alive, each with the time at which it was first found. */
  let remaining = new Map<string, number>();
  const nodes = client.watch({
    path: "/api/v1/nodes",
    metadataOnly: true,
    read: () => true,
    onChange: () => passes.request(),
  });

  async function forget(node: string): Promise<void> {
    await pools.forgetNode(node).catch((error: unknown) => {
      if (!isFabricError(error, "IPAM_NODE_NOT_FOUND")) throw error;
    });
    await writer.removeNode(node);
    log.info({ node, cluster }, "the node was deleted in Kubernetes and is forgotten");
  }

  const passes = new DutyRunner("forget deleted nodes", context, async () => {
    // During a recovery no node is alive.
    if (!nodes.current || (await isGathering(store))) return "again";
    const found = new Map<string, number>();
    for (const member of await members.list(cluster)) {
      const { node, name, isDeleted } = member;
      if (nodes.items.has(name) && !isDeleted) continue;
      const isGone = !registry.isLive(node) && (isDeleted || !(await hasNode(client, name)));
      if (isGone && (await members.remove(member, () => forget(node)))) continue;
      found.set(node, remaining.get(node) ?? clock.monotonicMs());
    }
    remaining = found;
    return found.size > 0 ? "again" : "done";
  });

  return {
    problems() {
      const late = [...remaining].filter(([, sinceMs]) => clock.monotonicMs() - sinceMs > deletedNodeAliveMs);
      if (late.length === 0) return passes.problems();
      const names = someOf(late.map(([node]) => node));
      return [
        {
          summary: `agents still run on deleted nodes (${names})`,
          fix: "stop them, or run `heddle node revoke`",
        },
      ];
    },
    close() {
      nodes.stop();
      return passes.close();
    },
  };
}
