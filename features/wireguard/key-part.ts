/** The part with the node's WireGuard key, which the hello to a server contains. part.ts runs the mesh. */
import { agentPart, nodePart, underlayPart } from "../../daemon/agent/index.ts";
import { NodeWireguard } from "./node-wireguard.ts";

export const wireguardKeyPart = agentPart({
  name: "WireGuard key",
  needs: { node: nodePart, underlay: underlayPart },
  open({ options, kernel, clock }, { node, underlay }) {
    const publicIp = underlay.publicIp.bind(underlay);
    const wireguard = new NodeWireguard({ ...options, identity: node, publicIp, kernel, clock });
    return { value: wireguard, identity: wireguard, mesh: wireguard };
  },
});
