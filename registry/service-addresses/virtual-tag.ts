/**
 * The tagged address `consul-virtual`, under which Consul's clients find the address of a service. A tagged address of
 * that name from the registration itself takes precedence. Public addresses are `heddle-public-ipv4` and `heddle-public-ipv6`.
 */
import { familyOf, type Ip } from "../../base/addr/index.ts";
import type { ServiceRecord } from "../model.ts";
import { metaKeys } from "./balanced-service.ts";
import { portMap } from "./port-map.ts";

const tag = "consul-virtual";

/** Returns the same record for a service without an address. */
export function withVirtualTag<T extends ServiceRecord>(
  service: T,
  [address]: readonly Ip[],
  publicAddresses: readonly Ip[] = [],
): T {
  if (address === undefined) return service;
  if (service.taggedAddresses[tag] && publicAddresses.length === 0) return service;
  const [port = 0] = portMap(service.meta[metaKeys.ports], service).keys();
  const { taggedAddresses: own } = service;
  const others = publicAddresses.map((ip) => [`heddle-public-ipv${familyOf(ip)}`, { address: ip, port }]);
  return {
    ...service,
    taggedAddresses: { ...own, [tag]: own[tag] ?? { address, port }, ...Object.fromEntries(others) },
  };
}
