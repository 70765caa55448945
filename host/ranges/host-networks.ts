/** The networks to which this host is attached. Routes are not included: they may lead to another datacenter. */
import { networkInterfaces } from "node:os";
import { type Cidr, cidrFromIp, parseIp } from "../../base/addr/index.ts";

export function hostNetworks(): readonly Cidr[] {
  const networks = Object.values(networkInterfaces())
    .flatMap((addresses) => addresses ?? [])
    .flatMap(({ address, cidr }) => (cidr ? cidrFromIp(parseIp(address), Number(cidr.split("/")[1])) : []));
  return [...new Set(networks)].sort();
}
