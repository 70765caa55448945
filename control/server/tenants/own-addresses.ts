/**
 * Keeps a tenant's machine from reporting the address of another owner's node. The other nodes would take the packets of that
 * node for the tenant's, and the machine would displace that node as soon as it is down. Pure.
 *
 * An address is free once its node is revoked, or is ephemeral and down, because providers give it to their next machine.
 * A machine keeps an address that it has reported before in its zone, so no node that joins later can lock it out.
 * In a fabric of several sites, each zone may have the same private address.
 */
import { type Ip, isPublicIp } from "../../../base/addr/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { shellWord } from "../../../base/text/index.ts";
import {
  areZonesApart,
  hasPublicAddress,
  type NodeRecord,
  type RegistryReads,
} from "../../../registry/index.ts";
import type { HelloNode } from "../session/read-hello.ts";

/** @throws CONTROL_INVALID_NODE */
export function assertOwnAddresses(
  { name, tenant, zone, address, underlay }: HelloNode,
  registry: Pick<RegistryReads, "node" | "nodes" | "isLive">,
): void {
  const before = registry.node(name);
  const known = before?.fabric?.zone === zone ? [before.address, ...before.fabric.underlay] : [];
  const fresh = [address, ...underlay].filter((ip) => !known.includes(ip));
  if (fresh.length === 0) return;
  const hasSites = registry.nodes().some(({ fabric }) => hasPublicAddress(fabric));
  for (const node of registry.nodes()) {
    const { fabric } = node;
    if (!fabric || fabric.tenant === tenant || fabric.isRevoked || fabric.isDisplaced) continue;
    const isApart = hasSites && areZonesApart(fabric.zone, zone);
    const taken = addressesOf(node).find((ip) => fresh.includes(ip) && (!isApart || isPublicIp(ip)));
    if (!taken || (fabric.isEphemeral && !registry.isLive(node.name))) continue;
    // The name of another tenant's machine is not this tenant's to know.
    const holder = fabric.tenant === undefined ? node.name : "NAME";
    const ifGone = `; if that node is gone, the operator runs \`heddle node forget ${shellWord(holder)}\``;
    throw new FabricError(
      "CONTROL_INVALID_NODE",
      `join node "${name}": a node of another owner has its address ${taken}`,
      {
        fix: `give this machine another address, or both a --zone if it is at another site${registry.isLive(node.name) ? "" : ifGone}`,
      },
    );
  }
}

function addressesOf({ address, fabric }: NodeRecord): readonly Ip[] {
  const outer = fabric?.wireguard?.publicAddress?.ip;
  return [address, ...(fabric?.underlay ?? []), ...(outer ? [outer] : [])];
}
