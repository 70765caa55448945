/** The sessions that a node has: one per router, and one per other node of a mesh. Pure. */
import type { Ip } from "../base/addr/index.ts";
import { familyOf } from "../base/addr/index.ts";
import { type BgpPeer, holdTimeDefaultSeconds, isBgpPeerOf } from "./peer.ts";

export interface Peering {
  /** Name of the session in BIRD. */
  readonly id: string;
  /** Name for people: that of the peer, and in a mesh also that of the node. */
  readonly name: string;
  readonly address: Ip;
  /** This node's address in the session; absent for that of the link. */
  readonly source?: Ip;
  readonly as: number;
  readonly localAs: number;
  readonly password?: string;
  readonly bfd: boolean;
  readonly holdTimeSeconds: number;
  readonly ttlSecurity: boolean;
  /** The address is on a link of this node, not behind a router. */
  readonly isOnLink: boolean;
}

export interface PeeringNode {
  readonly name: string;
  readonly zone: string;
  readonly underlay: readonly Ip[];
}

/** Returns the sessions by name. Of two peers with one address, the first by name is used. */
export function peeringsOf(
  peers: readonly BgpPeer[],
  self: PeeringNode,
  others: readonly PeeringNode[],
  isOnLink: (address: Ip) => boolean,
): readonly Peering[] {
  const byAddress = new Map<Ip, Peering>();
  const add = (peer: BgpPeer, address: Ip, node?: string) => {
    if (byAddress.has(address) || self.underlay.includes(address)) return;
    const { as, localAs, password, bfd = false, ttlSecurity = false } = peer;
    const isDirect = isOnLink(address);
    const source = self.underlay.find((ip) => familyOf(ip) === familyOf(address));
    byAddress.set(address, {
      // With a prefix, no name is one of BIRD's keywords or protocols.
      id: node === undefined ? `peer.${peer.name}` : `node.${address}`,
      name: node === undefined ? peer.name : `${peer.name} ${node}`,
      address,
      as,
      localAs,
      bfd,
      holdTimeSeconds: peer.holdTimeSeconds ?? holdTimeDefaultSeconds,
      ttlSecurity,
      isOnLink: isDirect,
      ...(source !== undefined && !isDirect && { source }),
      ...(password !== undefined && { password }),
    });
  };
  const own = peers.filter((peer) => isBgpPeerOf(peer, self)).toSorted((a, b) => (a.name < b.name ? -1 : 1));
  for (const peer of own) if (peer.address !== undefined) add(peer, peer.address);
  for (const peer of own) {
    if (peer.address !== undefined) continue;
    for (const node of others) {
      const address = isBgpPeerOf(peer, node) ? commonAddress(self, node) : undefined;
      if (address !== undefined) add(peer, address, node.name);
    }
  }
  return [...byAddress.values()];
}

/** An address of the node in a family that both have, so that both sides open the same session. */
function commonAddress(self: PeeringNode, { underlay }: PeeringNode): Ip | undefined {
  const families = self.underlay.map(familyOf);
  const family = ([4, 6] as const).find(
    (each) => families.includes(each) && underlay.some((ip) => familyOf(ip) === each),
  );
  return underlay.find((ip) => familyOf(ip) === family);
}
