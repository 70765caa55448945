/** Errors that both sides of the address plan return, with the same wording. */
import type { Cidr, Ip } from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";

export function networkNotFound(action: string, name: string): FabricError {
  return new FabricError(
    "IPAM_NETWORK_NOT_FOUND",
    `${action} network "${name}": no such network; create it with \`heddle network create\``,
    { details: { network: name } },
  );
}

export function reservedAddress(network: string, ip: Ip): FabricError {
  return new FabricError(
    "IPAM_ADDRESS_RESERVED",
    `take address ${ip} of network "${network}": the address is reserved (edge, gateway or excluded); choose another`,
    { details: { network, ip } },
  );
}

export function inOtherBlock(ip: Ip, network: string, block: Cidr, node: string): FabricError {
  return new FabricError(
    "IPAM_ADDRESS_IN_USE",
    `take address ${ip} of network "${network}": it is in block ${block} of node "${node}"`,
    { fix: "choose another address, or use it on that node", details: { network, ip, node, block } },
  );
}

export function inUse(ip: Ip, network: string, why: string, node?: string): FabricError {
  return new FabricError(
    "IPAM_ADDRESS_IN_USE",
    `take address ${ip} of network "${network}": ${why}; choose another, or release it there first`,
    { details: { network, ip, ...(node === undefined ? {} : { node }) } },
  );
}
