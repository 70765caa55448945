/** The part behind `heddle bgp peer`. It loads its code at the first request. */
import type { BgpPeerStore } from "../../../bgp/index.ts";
import { registryPart, serverPart, storePart } from "../../../daemon/server/index.ts";

export const bgpPart = serverPart({
  name: "BGP peers",
  needs: { storage: storePart, catalog: registryPart },
  open(_, { storage: { store }, catalog: { registry } }) {
    let opened: Promise<BgpPeerStore> | undefined;
    const peers = () =>
      (opened ??= import("./open-peers.ts").then(({ openPeers }) => openPeers(store, registry)));
    return {
      value: peers,
      operations: async () => (await import("./routes.ts")).bgpOperations(await peers()),
    };
  },
});
