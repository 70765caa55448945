/**
 * Reads what is behind the ClusterIP of a Kubernetes Service. Such an address looks like one outside of the fabric, but
 * kube-proxy sends its connections to the ready endpoints of the Service, so a trace follows those.
 *
 * Cost: two requests to the API server per trace to an outside address.
 * Source: Kubernetes API reference, v1 Service and discovery.k8s.io/v1 EndpointSlice.
 */
import * as z from "zod";
import { familyOf, type Ip, isIp, parseIp } from "../../base/addr/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import type { NodeCluster } from "../kubernetes/agent/part.ts";
import { readShape } from "../kubernetes/client/objects/object.ts";
import type { ServiceFacts } from "./facts.ts";

const portShape = z.object({
  name: z.string().nullish(),
  port: z.int().nullish(),
  protocol: z.string().nullish(),
});
const servicesShape = z.object({
  items: z.array(
    z.object({
      metadata: z.object({ namespace: z.string(), name: z.string() }),
      spec: z.object({ ports: z.array(portShape).nullish() }),
    }),
  ),
});
const endpointShape = z.object({
  addresses: z.array(z.string()),
  conditions: z.object({ ready: z.boolean().nullish() }).optional(),
});
const slicesShape = z.object({
  items: z.array(
    z.object({ ports: z.array(portShape).nullish(), endpoints: z.array(endpointShape).nullish() }),
  ),
});

/**
 * Returns undefined if no Service has the address, or if the API server cannot tell: it selects by this field from Kubernetes
 * 1.31, and only in a Service's first family. The default port is the lowest TCP port.
 * @throws the errors of the client, if the endpoints of the Service cannot be read
 */
export async function readClusterService(
  { client, pods }: NodeCluster,
  address: Ip,
  requestedPort: number | undefined,
): Promise<ServiceFacts | undefined> {
  if (!pods.current) return undefined;
  const byAddress = new URLSearchParams({ fieldSelector: `spec.clusterIP=${address}` });
  const list = await client.request("GET", `/api/v1/services?${byAddress}`).catch((error: unknown) => {
    if (!isFabricError(error)) throw error;
  });
  const [service] = servicesShape.safeParse(list).data?.items ?? [];
  if (!service) return undefined;
  const { namespace, name } = service.metadata;
  const tcp = (service.spec.ports ?? []).filter(({ protocol }) => (protocol ?? "TCP") === "TCP");
  const ports = tcp.flatMap(({ port }) => port ?? []).toSorted((a, b) => a - b);
  const port = requestedPort ?? ports[0];
  const front = tcp.find((each) => each.port === port);
  const byService = new URLSearchParams({ labelSelector: `kubernetes.io/service-name=${name}` });
  const path = `/apis/discovery.k8s.io/v1/namespaces/${namespace}/endpointslices?${byService}`;
  const slices = front ? readShape(slicesShape, await client.request("GET", path)).items : [];
  const instances = slices.flatMap((slice) => {
    // A slice has the endpoints' own numbers, under the names of the Service's ports.
    const target = slice.ports?.find((each) => (each.name ?? "") === (front?.name ?? ""))?.port;
    return (slice.endpoints ?? []).flatMap(({ addresses: [text = ""], conditions }) => {
      const ip = isIp(text) ? parseIp(text) : undefined;
      const isUsed = ip && familyOf(ip) === familyOf(address) && conditions?.ready !== false;
      return isUsed && target ? { ip, port: target } : [];
    });
  });
  return { address, name, namespace, port, ports, instances, balanced: [] };
}
