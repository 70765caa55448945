/**
 * The part for a node of a Kubernetes cluster. Later parts share its client and its copies of the node's pods and of the
 * namespaces. Its value is undefined without `--kubernetes`.
 */
import { existsSync } from "node:fs";
import { agentPart } from "../../../daemon/agent/index.ts";
import type { KubernetesClient } from "../client/client.ts";
import type { Labels } from "../client/objects/object.ts";
import type { Pod } from "../client/objects/pod.ts";
import type { Watch } from "../client/watch.ts";
import { clusterRow, openCluster } from "../cluster-access.ts";

export interface NodeCluster {
  readonly name: string;
  /** The name of this node in Kubernetes, which may differ from its name in the fabric. */
  readonly node: string;
  readonly client: KubernetesClient;
  /** The pods of this node, by `NAMESPACE/NAME`. */
  readonly pods: Watch<Pod>;
  /** The labels of all namespaces, by name. */
  readonly namespaces: Watch<Labels>;
}

export const kubernetesPart = agentPart({
  name: "kubernetes",
  async open(context) {
    const { cluster } = context.options;
    if (!cluster) return {};
    const { name, node, joinTokenFile: file } = cluster;
    const client = await openCluster(cluster, context);
    const { readLabels } = await import("../client/objects/object.ts");
    const { readPod } = await import("../client/objects/pod.ts");
    const { ClusterJoin } = await import("./join.ts");
    const { watchedPods } = await import("./pods/watched-pods.ts");
    // Without a join token, a missing file is an error that the join reports.
    const mayJoin = file !== undefined && (context.options.joinToken === undefined || existsSync(file));
    const value: NodeCluster = {
      name,
      node,
      client,
      pods: client.watch({ path: "/api/v1/pods", fieldSelector: `spec.nodeName=${node}`, read: readPod }),
      namespaces: client.watch({ path: "/api/v1/namespaces", metadataOnly: true, read: readLabels }),
    };
    return {
      value,
      podSource: watchedPods(value),
      ...(mayJoin && { joinProof: new ClusterJoin(client, file, context.log) }),
      status: () => [clusterRow("kubernetes", client)],
    };
  },
});
