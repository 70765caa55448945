/** Connects the store of BGP peers to the server's catalog. */
import { BgpPeerStore } from "../../../bgp/index.ts";
import { fabricNodeName, type RegistryReads } from "../../../registry/index.ts";
import type { Store } from "../../../store/index.ts";

export function openPeers(store: Store, registry: RegistryReads): BgpPeerStore {
  return new BgpPeerStore(store, (node) => fabricNodeName(registry, node));
}
