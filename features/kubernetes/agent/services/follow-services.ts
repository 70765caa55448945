/** Connects the Services of the node's cluster to the catalog and to the public addresses. Loaded only with `--kubernetes`. */
import type { ComponentStatus } from "../../../../api/index.ts";
import { cidrContains, type Ip } from "../../../../base/addr/index.ts";
import { describeFault, type Fault, faultOfMessage } from "../../../../base/errors/index.ts";
import { shellWord } from "../../../../base/text/index.ts";
import type { ViewHandle } from "../../../../control/index.ts";
import type { Dataplane } from "../../../../daemon/agent/index.ts";
import type { Teardown } from "../../../../daemon/process/index.ts";
import type { Offers } from "../../../addresses/agent/public/offers.ts";
import type { PublicAddresses } from "../../../addresses/agent/public/public-addresses.ts";
import { addressOwner, concernsLoadBalancer } from "../../client/objects/service.ts";
import { DutyRunner } from "../../duty-runner.ts";
import type { NodeCluster } from "../part.ts";
import { CatalogSync, type CatalogSyncOptions } from "./catalog-sync.ts";
import { canServe } from "./endpoint-slice.ts";
import { ServiceEndpoints } from "./service-endpoints.ts";

export interface FollowOptions extends Omit<CatalogSyncOptions, "endpoints" | "isGone"> {
  readonly cluster: NodeCluster;
  readonly dataplane: Pick<Dataplane, "view" | "endpoints">;
  readonly fabric: Pick<ViewHandle, "onChange">;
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
  const attachedAddresses = () => {
    const all = dataplane.endpoints
      .list()
      .flatMap((each) => (each.phase === "attached" ? each.addresses : []));
    return new Set(all.map(({ ip }) => ip));
  };
  let attached = attachedAddresses();
  // The node knows of a pod's end before Kubernetes does, and also after a reboot without an API server.
  const isGone = (ip: Ip) => !attached.has(ip) && dataplane.view.pools.some((pool) => cidrContains(pool, ip));
  /** Without an argument, anything may have changed. */
  let update: (services?: readonly string[]) => void = () => undefined;
  const endpoints = new ServiceEndpoints(cluster, (services) => update(services));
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
    onChange: () => update(),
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
  let hasOffered = false;
  const offering = new DutyRunner("offer LoadBalancers", context, async () => {
    hasOffered = endpoints.synced;
    if (hasOffered) options.onOffers(offersOf(cluster.name, endpoints, isGone, obstacle()));
    return "done";
  });
  teardown.add("LoadBalancers", () => offering.close());
  const tenants = () => dataplane.view.tenants;
  const catalog = await CatalogSync.open({ ...options, endpoints, isGone, tenants });
  teardown.add("catalog of Services", () => catalog.close());
  const offer = (isConcerned: boolean) => (isConcerned || !hasOffered) && offering.request();
  update = (services) => {
    offer(services?.some((key) => endpoints.services.items.get(key)?.loadBalancer) ?? true);
    catalog.request(services);
  };
  endpoints.services.onChange((changes) => offer(changes.some(concernsLoadBalancer)));
  const followContainers = () => {
    const before = attached;
    attached = attachedAddresses();
    update(endpoints.servicesAt(attached.symmetricDifference(before)));
  };
  teardown.add("containers of Services", dataplane.endpoints.onChange(followContainers));
  let fabricFacts: string | undefined;
  const followFabric = () => {
    const before = fabricFacts;
    fabricFacts = [...tenants().keys(), ...dataplane.view.pools].join();
    if (fabricFacts !== before) update();
  };
  teardown.add("tenants and pools of Services", options.fabric.onChange(followFabric));
  followContainers();
  followFabric();
  return () => catalog.components();
}

/** An offer has no effect for a Service whose address comes from another controller. */
function offersOf(
  cluster: string,
  endpoints: ServiceEndpoints,
  isGone: (address: Ip) => boolean,
  obstacle: Fault | undefined,
): Offers {
  const offers = [...endpoints.services.items.values()].flatMap(({ key, loadBalancer }) => {
    if (!loadBalancer) return [];
    const { isLocal, ports } = loadBalancer;
    return canServe(endpoints.slices(key, isGone), isLocal)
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
