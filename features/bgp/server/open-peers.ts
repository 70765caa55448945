/** Connects the store of BGP peers to the server's catalog. */
import { BgpPeerStore } from "../../../bgp/index.ts";
import { assertFabricOffers } from "../../../daemon/server/index.ts";
import { fabricNodeName, type RegistryReads } from "../../../registry/index.ts";
import type { Store } from "../../../store/index.ts";

export function openPeers(store: Store, registry: RegistryReads): BgpPeerStore {
  return new BgpPeerStore(store, {
    nodeName: (node) => fabricNodeName(registry, node),
    assertOffered: (action, peer) => assertFabricOffers(registry, action, { bgpPeers: [peer] }),
  });
}
