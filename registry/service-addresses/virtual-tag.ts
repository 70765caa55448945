/**
 * The tagged address `consul-virtual`, under which Consul's clients find the address of a service. A tagged address of
 * that name from the registration itself takes precedence.
 */
import type { Ip } from "../../base/addr/index.ts";
import type { ServiceRecord } from "../model.ts";
import { metaKeys } from "./balanced-service.ts";
import { portMap } from "./port-map.ts";

const tag = "consul-virtual";

/** Returns the same record for a service without an address. */
export function withVirtualTag<T extends ServiceRecord>(service: T, [address]: readonly Ip[]): T {
  if (address === undefined || service.taggedAddresses[tag]) return service;
  const [port = 0] = portMap(service.meta[metaKeys.ports], service).keys();
  return { ...service, taggedAddresses: { ...service.taggedAddresses, [tag]: { address, port } } };
}
