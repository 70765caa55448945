/** Finds out what an address or a name means in the fabric, from the agent's view of it. Pure. */
import { cidrContains, cidrPrefix, type Ip } from "../../base/addr/index.ts";
import type { FabricView } from "../../daemon/agent/index.ts";
import { underlayOf } from "../../registry/index.ts";
import type { TraceEnd } from "./facts.ts";

/** The name of a container is known only on its node. */
export function endAt(address: Ip, { nodes, prefixes, networks }: FabricView): TraceEnd {
  const hosts = [...nodes.values()].filter(
    (node) => node.address === address || underlayOf(node).includes(address),
  );
  // A record without an agent may be that of a vanished machine.
  const host = hosts.find(({ fabric }) => fabric) ?? hosts[0];
  if (host) return { kind: "node", address, node: host.name };
  const ofPool = networks.values().find(({ pools }) => pools.some(({ cidr }) => cidrContains(cidr, address)));
  if (!ofPool) return { kind: "outside", address };
  const { name: network } = ofPool;
  // A static address may lie in a block that another node claimed later.
  const [holder] = [...prefixes]
    .flatMap(([node, claimed]) =>
      claimed.filter(({ cidr }) => cidrContains(cidr, address)).map(({ cidr }) => ({ node, cidr })),
    )
    .toSorted((a, b) => cidrPrefix(b.cidr) - cidrPrefix(a.cidr));
  return { kind: "container", address, network, ...(holder && { node: holder.node }) };
}

export function nodeEnd(name: string, { nodes }: FabricView): TraceEnd | undefined {
  const node = nodes.get(name);
  return node && { kind: "node", node: name, address: node.fabric?.underlay[0] ?? node.address };
}
