/** Connects the Services of the node's cluster to the catalog and to the public addresses. Loaded only with `--kubernetes`. */
import type { ComponentStatus } from "../../../../api/index.ts";
import { cidrContains, type Ip } from "../../../../base/addr/index.ts";
import { describeFault, type Fault, faultOfMessage } from "../../../../base/errors/index.ts";
import { shellWord } from "../../../../base/text/index.ts";
import type { Dataplane } from "../../../../daemon/agent/index.ts";
import type { Teardown } from "../../../../daemon/process/index.ts";
import type { Offers } from "../../../addresses/agent/public/offers.ts";
import type { PublicAddresses } from "../../../addresses/agent/public/public-addresses.ts";
import { addressOwner } from "../../client/objects/service.ts";
import { DutyRunner } from "../../duty-runner.ts";
import type { NodeCluster } from "../part.ts";
import { CatalogSync, type CatalogSyncOptions } from "./catalog-sync.ts";
import { canServe } from "./endpoint-slice.ts";
import { ServiceEndpoints } from "./service-endpoints.ts";

export interface FollowOptions extends Omit<CatalogSyncOptions, "endpoints" | "goneAddresses"> {
  readonly cluster: NodeCluster;
  readonly dataplane: Pick<Dataplane, "view" | "endpoints">;
  readonly addresses: Pick<PublicAddresses, "offers">;
  /** Receives all LoadBalancers that this node can serve, by the owner of their addresses. */
  readonly onOffers: (offers: Offers) => void;
}

/** As in Kubernetes' own controller, the label counts whatever its value. */
const excludingLabel = "node.kubernetes.io/exclude-from-external-load-balancers";

/** Returns a function that reports the rows for the status. */
export async function followServices(
  options: FollowOptions,
  teardown: Teardown,
): Promise<() => readonly ComponentStatus[]> {
  const { cluster, dataplane, addresses: publicAddresses, clock, log } = options;
  // The node knows of a pod's end before Kubernetes does, and also after a reboot without an API server.
  const goneAddresses = () => {
    const addresses = dataplane.endpoints
      .list()
      .flatMap((each) => (each.phase === "attached" ? each.addresses : []));
    const attached = new Set(addresses.map(({ ip }) => ip));
    return (ip: Ip) => !attached.has(ip) && dataplane.view.pools.some((pool) => cidrContains(pool, ip));
  };
  const followers: Pick<DutyRunner, "request">[] = [];
  const update = () => {
    for (const follower of followers) follower.request();
  };
  const endpoints = new ServiceEndpoints(cluster, update);
  teardown.add("Services", () => endpoints.stop());
  const node = cluster.client.watch({
    path: "/api/v1/nodes",
    fieldSelector: `metadata.name=${cluster.node}`,
    metadataOnly: true,
    read: ({ metadata }) =>
      Object.hasOwn(metadata.labels ?? {}, excludingLabel)
        ? {
            summary: `has the label ${excludingLabel}`,
            fix: `run \`kubectl label node ${shellWord(cluster.node)} ${excludingLabel}-\` to remove it`,
          }
        : undefined,
    onChange: update,
  });
  teardown.add("Node", () => node.stop());
  // Offers never wait for the Node, because its role may not let the agent read it.
  const obstacle = () => {
    if (node.synced) return node.items.get(cluster.node);
    const [kept] = publicAddresses.offers.values();
    return kept?.obstacle ? faultOfMessage({ message: kept.obstacle, fix: kept.fix }) : undefined;
  };
  const context = { cluster: cluster.name, clock, log, hasOwnStatus: false };
  // Passes of their own, so that a failover never waits for the journal.
  const offering = new DutyRunner("offer LoadBalancers", context, async () => {
    if (endpoints.synced) options.onOffers(offersOf(cluster.name, endpoints, goneAddresses(), obstacle()));
    return "done";
  });
  teardown.add("LoadBalancers", () => offering.close());
  const tenants = () => dataplane.view.tenants;
  const catalog = await CatalogSync.open({ ...options, endpoints, goneAddresses, tenants });
  teardown.add("catalog of Services", () => catalog.close());
  teardown.add("containers of Services", dataplane.endpoints.onChange(update));
  followers.push(offering, catalog);
  update();
  return () => catalog.components();
}

/** An offer has no effect for a Service whose address comes from another controller. */
function offersOf(
  cluster: string,
  endpoints: ServiceEndpoints,
  isGone: (address: Ip) => boolean,
  obstacle: Fault | undefined,
): Offers {
  const slices = endpoints.slices(isGone);
  const offers = [...endpoints.services.items.values()].flatMap(({ key, loadBalancer }) => {
    if (!loadBalancer) return [];
    const { isLocal, ports } = loadBalancer;
    return canServe(slices.get(key) ?? [], isLocal)
      ? [
          [
            addressOwner(cluster, key),
            { ports, ...(obstacle && { obstacle: describeFault(obstacle), fix: obstacle.fix }) },
          ] as const,
        ]
      : [];
  });
  return new Map(offers);
}
