/** The store keys of WireGuard peers (features/peers/). They are here because views and backups name them too. */

const root = "peers/";

export const wireguardPeerKeys = {
  root,
  /** One public record per gateway. All nodes have these in the `fabric` view. */
  gateways: `${root}gateways/`,
  gateway: (node: string) => `${root}gateways/${encodeURIComponent(node)}`,
  /** The private key and the peers of each gateway. Only that node gets them, as its view `peers/<node>`. */
  served: `${root}served/`,
  servedBy: (node: string) => `${root}served/${encodeURIComponent(node)}/`,
  /** The item of the private key below `servedBy`. Every change of a peer writes it too. */
  ownItem: "gateway",
  /** Holds the key of the peer's record. */
  name: (name: string) => `${root}names/${name}`,
} as const;
