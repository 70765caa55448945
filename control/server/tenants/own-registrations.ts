/** Decides which registrations the servers take from a confined node. Pure. A refused record blocks no other one. */

import type { MachineView } from "../../../base/tenancy/index.ts";
import {
  dottedNamesList,
  isInternal,
  isNodeFact,
  type NodeSync,
  parseContainerService,
  peerGroupOf,
  type ServiceRecord,
} from "../../../registry/index.ts";

export function ownRegistrations(scope: MachineView, sync: NodeSync): NodeSync {
  const refused = new Set(sync.services.flatMap((service) => (isOwn(scope, service) ? [] : service.id)));
  const isOwnCheck = ({ serviceId, serviceName = "" }: NodeSync["checks"][number]) =>
    !refused.has(serviceId) && (serviceName === "" || scope.ownsName(serviceName));
  return {
    ...sync,
    services: sync.services.filter(({ id }) => !refused.has(id)),
    checks: sync.checks.filter(isOwnCheck),
    // A refused record may replace one that was accepted.
    removedServices: [...(sync.removedServices ?? []), ...(sync.full ? [] : refused)],
  };
}

function isOwn(scope: MachineView, service: ServiceRecord): boolean {
  const { name, address, taggedAddresses = {} } = service;
  const container = parseContainerService(name.toLowerCase());
  if (!isInternal(service)) return scope.ownsName(name) && !container;
  if (Object.keys(taggedAddresses).length > 0) return false;
  // A list or a claim. With tags, a claim could become the reverse name of the node.
  if (address === "" && container)
    return (
      scope.ownsNetworkNamed(container.network) &&
      (container.name === dottedNamesList || !service.tags?.length)
    );
  if (address === "") return isNodeFact(name);
  const network = scope.ownNetworkAt(address)?.toLowerCase();
  return network !== undefined && (container?.network === network || peerGroupOf(name) !== undefined);
}
