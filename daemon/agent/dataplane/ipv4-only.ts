/** Leases on a host whose kernel has no IPv6: containers get only the IPv4 address of their network. */
import type { NodeIpam } from "../../../ipam/index.ts";

type Addresses = Pick<NodeIpam, "allocate" | "release" | "leasesOf" | "leaseAt" | "assertCanAllocate">;

export function ipv4Only(ipam: Addresses): Addresses {
  return {
    allocate: (request) => ipam.allocate({ ...request, families: [4] }),
    release: (network, owner) => ipam.release(network, owner),
    leasesOf: (owner) => ipam.leasesOf(owner),
    leaseAt: (ip) => ipam.leaseAt(ip),
    assertCanAllocate: (network) => ipam.assertCanAllocate(network),
  };
}
