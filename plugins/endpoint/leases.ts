/** Checks whether endpoints still hold the leases of their addresses. */
import type { Ip } from "../../base/addr/index.ts";
import type { Endpoint, EndpointRef } from "./endpoint.ts";
import type { AddressSource } from "./ports.ts";

/**
 * False if a lease was lost in a crash during a detach, or with the node lease. Another endpoint may then have
 * the address.
 */
export function hasLeases(endpoint: Endpoint, source: Pick<AddressSource, "leasesOf" | "leaseAt">): boolean {
  const { request, phase } = endpoint;
  if (request.form.kind === "handover")
    return request.addresses.every((ip) => source.leaseAt(ip) !== undefined);
  if (phase === "attaching") return source.leasesOf(ownerOf(request)).length > 0;
  return lostLeases(endpoint, source).length === 0;
}

/** Returns the endpoint's addresses that are not leased to it. */
export function lostLeases(
  { request, addresses }: Exclude<Endpoint, { phase: "attaching" }>,
  source: Pick<AddressSource, "leasesOf" | "leaseAt">,
): readonly Ip[] {
  const leased = new Set(source.leasesOf(ownerOf(request)).map(({ ip }) => ip));
  const isLeased = (ip: Ip) =>
    request.form.kind === "handover" ? source.leaseAt(ip) !== undefined : leased.has(ip);
  return addresses.map(({ ip }) => ip).filter((ip) => !isLeased(ip));
}

/** The owner under which an endpoint holds its leases. */
export function ownerOf({ containerId, ifname }: EndpointRef): EndpointRef {
  return { containerId, ifname };
}
