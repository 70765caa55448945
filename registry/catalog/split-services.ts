/**
 * Finds the services whose instances lie in networks that cannot reach each other. Usually two applications have chosen
 * the same name. Containers get only their own instances, but nodes and the HTTP API get those of both.
 *
 * Cost: one pass over all instances, and none in a fabric whose networks all reach each other.
 */
import type { ServiceRecord } from "../model.ts";
import type { RegistryReads } from "../reads.ts";
import { furtherAddresses, type NetworkReach } from "./network-reach.ts";

/** With `true` on an instance in each network, the service is split on purpose. */
export const spansNetworksKey = "heddle-spans-networks";

export interface SplitService {
  readonly service: string;
  /** The networks of the instances that are apart from another one, sorted. */
  readonly networks: readonly string[];
}

export function splitServices(
  registry: Pick<RegistryReads, "serviceNames" | "service">,
  reach: NetworkReach,
): readonly SplitService[] {
  if (!reach.hasBorders) return [];
  return [...registry.serviceNames().keys()].flatMap((name) => {
    const placed = registry
      .service(name)
      .map(({ service }) => ({ service, networks: networksOf(service, reach) }));
    const places = [...new Map(placed.map(({ networks }) => [networks.join(), networks])).values()].filter(
      (networks) => networks.length > 0,
    );
    const areApart = (a: readonly string[], b: readonly string[]) =>
      a.every((one) => b.every((other) => reach.areApart(one, other)));
    const apart = places.filter((place) => places.some((other) => areApart(place, other)));
    const accepting = placed.filter(
      ({ service }) => service.meta[spansNetworksKey]?.toLowerCase() === "true",
    );
    const accepted = new Set(accepting.flatMap(({ networks }) => networks));
    if (apart.every((place) => place.some((network) => accepted.has(network)))) return [];
    return [{ service: name, networks: [...new Set(apart.flat())].toSorted() }];
  });
}

function networksOf(service: ServiceRecord, reach: NetworkReach): readonly string[] {
  const { lan_ipv4, lan_ipv6 } = service.taggedAddresses;
  const addresses = [(lan_ipv4 ?? lan_ipv6 ?? service).address, ...furtherAddresses(service)];
  return addresses.flatMap((address) => reach.networkOf(address) ?? []);
}
