/** The report of a node's claims, from which servers rebuild a lost address plan. */
import type { ViewHandle } from "../../../control/index.ts";
import {
  encodeInventory,
  ipamKeys,
  type NetworkRecord,
  type NodeIpam,
  nodesAfter,
} from "../../../ipam/index.ts";
import { publicAddressPrefix } from "../../../registry/index.ts";
import type { NodeLeaseHolder } from "../node/node-lease-holder.ts";
import type { FabricView } from "./fabric-view.ts";

export function nodeInventory(
  node: string,
  nodeLease: NonNullable<NodeLeaseHolder["current"]>,
  ipam: NodeIpam,
  view: FabricView,
  { items, revision }: Pick<ViewHandle, "items" | "revision">,
): string {
  const hasLeft = ipam.fenceStatus().kind !== "open";
  const { networks, nodes, prefixes } = view;
  // A node outside of the fabric has no agent that could report an inventory.
  const others = [...nodes.values()].flatMap(({ name, fabric }) => (fabric ? [name] : []));
  const records = [...items].filter(([key]) => key.startsWith(publicAddressPrefix));
  return encodeInventory({
    ...nodeLease,
    node,
    hasLeft,
    ...ipam.holdings(),
    used: ipam
      .leases()
      .map(({ network, ip, owner, allocatedAtMs }) => ({ network, ip, owner, allocatedAtMs })),
    // The records go back into the store, so they must not have the defaults of the view.
    networks: [...networks.keys()].map((name) => items.get(ipamKeys.network(name)) as NetworkRecord),
    peers: nodesAfter(node, [...others, ...prefixes.keys()]),
    ...(records.length > 0 && { publicAddresses: { revision, records } }),
  });
}
