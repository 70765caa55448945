/** The address of a Kubernetes Service looks like one outside of the fabric, so its trace would judge the wrong path. */
import * as z from "zod";
import type { Ip } from "../../../base/addr/index.ts";
import { FabricError, isFabricError } from "../../../base/errors/index.ts";
import type { NodeCluster } from "../kubernetes/part.ts";

/**
 * Passes if the API server cannot tell: it selects by this field from Kubernetes 1.31, and only in a Service's first family.
 * @throws DAEMON_TRACE_END
 */
export async function refuseClusterAddress({ client, pods }: NodeCluster, address: Ip): Promise<void> {
  if (!pods.current) return;
  const selector = encodeURIComponent(`spec.clusterIP=${address}`);
  const list = await client
    .request("GET", `/api/v1/services?fieldSelector=${selector}`)
    .catch((error: unknown) => {
      if (!isFabricError(error)) throw error;
    });
  const metadata = z.object({ namespace: z.string(), name: z.string() });
  const [service] = z.object({ items: z.array(z.object({ metadata })) }).safeParse(list).data?.items ?? [];
  if (!service) return;
  const { namespace, name } = service.metadata;
  throw new FabricError(
    "DAEMON_TRACE_END",
    `trace to ${address}: kube-proxy chooses a pod for this address of the Service ${namespace}/${name}; trace to one of the endpoints in \`kubectl -n ${namespace} describe service ${name}\``,
  );
}
