/** The endpoints of WireGuard peers. They have only addresses, because the peers of a gateway share one interface. */

import type { Endpoint, EndpointService } from "../../../plugins/index.ts";
import type { PeerEndpoints } from "./gateway.ts";

/** The interface that they share, as the gateway's namespace calls it. */
const ifname = "node";

function isPeer({ request }: Endpoint): boolean {
  return request.origin.plugin === "peer";
}

export function peerEndpoints(
  service: Pick<EndpointService, "list" | "get" | "attach" | "detach">,
): PeerEndpoints {
  const entryOf = (endpoint: Endpoint) => {
    const { containerId, labels = {} } = endpoint.request;
    const addresses = endpoint.phase === "attached" ? endpoint.addresses.map(({ ip }) => ip) : [];
    return [containerId, { addresses, labels }] as const;
  };
  return {
    list: () => new Map(service.list().filter(isPeer).map(entryOf)),
    async attach({ id: containerId, name, network, labels, ipv6 = true, addresses = [] }) {
      const existing = service.get({ containerId, ifname });
      const attached = await service.attach({
        containerId,
        ifname,
        network,
        origin: { plugin: "peer", name },
        form: { kind: "addresses" },
        // A repeated request must be the same, and the first one named no address.
        addresses: existing?.phase === "attached" ? existing.request.addresses : addresses,
        ...(!ipv6 && { families: [4] }),
        labels,
        aliases: [name],
      });
      return attached.addresses.map(({ ip }) => ip);
    },
    detach: (containerId) => service.detach({ containerId, ifname }),
  };
}
