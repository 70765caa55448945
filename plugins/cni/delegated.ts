/**
 * The gateway that another plugin (bridge, ptp) gives to the containers for which it requests addresses. If the
 * network's pool has a gateway, it is the same on every node. Otherwise each node reserves one address per pool
 * for its own bridge, which no container in the fabric can then get. This reservation is a normal endpoint, and
 * permanent.
 */
import { type Cidr, familyOf, type Ip } from "../../base/addr/index.ts";
import type { CompleteEndpoint, Endpoint, EndpointAddress, EndpointRef } from "../endpoint/endpoint.ts";
import type { NetworkDirectory } from "../endpoint/ports.ts";
import type { EndpointService } from "../endpoint/service.ts";
import type { DelegatedAddress } from "./result.ts";

/** No runtime can use this id, because it begins with a dot. */
const gatewayContainer = ".gateway";

export function isNodeGateway({ containerId }: EndpointRef): boolean {
  return containerId === gatewayContainer;
}

/** Returns the pools from which containers of other plugins have addresses, sorted. */
export function delegatedPools(endpoints: readonly Endpoint[]): readonly Cidr[] {
  const delegated = endpoints.filter(
    ({ request }) =>
      request.origin.plugin === "cni" && request.form.kind === "addresses" && !isNodeGateway(request),
  );
  const addresses = delegated.flatMap((endpoint) =>
    endpoint.phase === "attached" ? endpoint.addresses : [],
  );
  return [...new Set(addresses.map(({ pool }) => pool))].toSorted();
}

interface Parts {
  readonly endpoints: EndpointService;
  readonly networks: NetworkDirectory;
}

/** @throws what attaching throws, when this node's gateway cannot get an address */
export async function withGateways(
  parts: Parts,
  endpoint: CompleteEndpoint,
): Promise<readonly DelegatedAddress[]> {
  const { network } = endpoint.request;
  const pools = parts.networks.network(network)?.pools ?? [];
  const named = ({ pool }: EndpointAddress) => pools.find(({ cidr }) => cidr === pool)?.gateway;
  const lacks = endpoint.addresses.some((address) => !named(address));
  const own = lacks ? await nodeGateways(parts.endpoints, network) : [];
  return endpoint.addresses.map((address) => {
    return { ...address, gateway: named(address) ?? sameLink(own, address) };
  });
}

function sameLink(own: readonly EndpointAddress[], { ip, pool }: EndpointAddress): Ip | undefined {
  return own.find((each) => each.pool === pool && familyOf(each.ip) === familyOf(ip))?.ip;
}

async function nodeGateways(
  endpoints: EndpointService,
  network: string,
): Promise<readonly EndpointAddress[]> {
  const { addresses } = await endpoints.attach({
    containerId: gatewayContainer,
    ifname: network,
    network,
    origin: { plugin: "cni", name: gatewayContainer },
    form: { kind: "addresses" },
    addresses: [],
  });
  return addresses;
}
