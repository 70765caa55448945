/** Converts the items of views to the values that DNS reads. Pure. */
import { type Ip, isIp, parseIp } from "../../base/addr/index.ts";
import type { NodeViewItem, ServiceViewItem } from "../../control/index.ts";
import { placeOf as instancePlace, type NodeAnswer, type ServiceInstance } from "../../dns/index.ts";
import {
  furtherAddresses,
  isMaintenanceCheck,
  livenessCheckId,
  syncCheckId,
  unknownAddress,
  worstStatus,
} from "../../registry/index.ts";

export type ViewItems = ReadonlyMap<string, unknown>;

export function nodeOf(items: ViewItems): NodeAnswer | undefined {
  const item = items.get("node") as NodeViewItem | undefined;
  if (!item) return undefined;
  const { name, hostName, meta, fabric } = item.node;
  const owner = fabric?.tenant && { tenant: fabric.tenant };
  return {
    name,
    up: isUp(item),
    addresses: addressesOf(item.node),
    hostName,
    meta,
    ...placeOf(item),
    ...owner,
  };
}

/** @param unreachableAt returns the addresses of a node that do not work from here */
export function instancesOf(
  items: ViewItems,
  unreachableAt: (node: string) => readonly Ip[] = () => [],
): readonly ServiceInstance[] {
  return [...items.values()].map((item) => {
    const instance = instanceOf(item as ServiceViewItem);
    const lost = unreachableAt(instance.node);
    if (lost.length === 0) return instance;
    const place = instancePlace(instance);
    const isLost = place.kind !== "host" && place.addresses.every((ip) => lost.includes(ip));
    return isLost ? { ...instance, unreachable: true } : instance;
  });
}

export function instanceOf({ node, service, checks, coordinate }: ServiceViewItem): ServiceInstance {
  const failing = checks.flatMap(({ id, name, status }) =>
    status === "passing" ? [] : [{ id, name, status }],
  );
  const address = service.address || node.hostName;
  const further = furtherAddresses(service);
  return {
    node: node.name,
    id: service.id,
    nodeUp: isUpAndSynced({ checks }),
    nodeAddresses: addressesOf(node),
    ...(address && { address }),
    lanAddresses: lanAddressesOf(service),
    ...(further.length > 0 && { furtherAddresses: further }),
    port: service.port,
    ...(service.ports && { ports: service.ports }),
    tags: service.tags,
    status: worstStatus(checks),
    weights: service.weights,
    meta: service.meta,
    maintenance: checks.some(isMaintenanceCheck),
    failing,
    ...placeOf({ node, ...(coordinate && { coordinate }) }),
  };
}

function placeOf({ node: { fabric }, coordinate }: Pick<NodeViewItem, "node" | "coordinate">) {
  return { ...(fabric && { zone: fabric.zone }), ...(coordinate && { coordinate }) };
}

/** Returns false while the node is down, and until it has replaced its records from before that time. */
export function isUpAndSynced({ checks }: Pick<NodeViewItem, "checks">): boolean {
  return isUp({ checks }) && checks.every(({ id }) => id !== syncCheckId);
}

function isUp({ checks }: Pick<NodeViewItem, "checks">): boolean {
  return checks.every(({ id, status }) => id !== livenessCheckId || status !== "critical");
}

function lanAddressesOf({ taggedAddresses }: ServiceViewItem["service"]): readonly Ip[] {
  return ["lan_ipv4", "lan_ipv6"].flatMap((tag) => {
    const { address = "" } = taggedAddresses[tag] ?? {};
    return isIp(address) ? [parseIp(address)] : [];
  });
}

/** Returns the node's address, and the one of the other address family if the fabric has it. */
function addressesOf({ address, fabric }: NodeViewItem["node"]): readonly Ip[] {
  if (address === unknownAddress) return [];
  return [...new Set([parseIp(address), ...(fabric?.underlay ?? [])])];
}
