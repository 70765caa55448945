/** The part behind `heddle bgp peer`. */
import { BgpPeerStore } from "../../../bgp/index.ts";
import { assertFabricOffers, registryPart, serverPart, storePart } from "../../../daemon/server/index.ts";
import { fabricNodeName } from "../../../registry/index.ts";

export const bgpPart = serverPart({
  name: "BGP peers",
  needs: { storage: storePart, catalog: registryPart },
  open(_, { storage: { store }, catalog: { registry } }) {
    const peers = new BgpPeerStore(store, {
      nodeName: (node) => fabricNodeName(registry, node),
      assertOffered: (action, peer) => assertFabricOffers(registry, action, { bgpPeers: [peer] }),
    });
    return { value: peers, operations: async () => (await import("./routes.ts")).bgpOperations(peers) };
  },
});
