/** Counts the catalog as `consul operator usage` does. Cost: one pass over all instances. */
import { type RegistryReads, serverService } from "../../../registry/index.ts";

const meshKinds = ["api-gateway", "connect-proxy", "ingress-gateway", "mesh-gateway", "terminating-gateway"];

export function usageOf(registry: Pick<RegistryReads, "serviceNames" | "service" | "status">) {
  const names = new Set([...registry.serviceNames().keys()].map((name) => name.toLowerCase()));
  const instances = [...names].flatMap((name) => registry.service(name).map(({ service }) => service));
  const ofKind = (name: string) => instances.filter(({ kind }) => kind === name);
  return {
    Nodes: registry.status().nodes,
    Services: names.size,
    ServiceInstances: instances.length,
    ConnectServiceInstances: {
      ...Object.fromEntries(meshKinds.map((kind) => [kind, ofKind(kind).length])),
      "connect-native": instances.filter(({ connectNative }) => connectNative).length,
    },
    BillableServiceInstances: ofKind("").filter(({ name }) => name !== serverService).length,
  };
}
