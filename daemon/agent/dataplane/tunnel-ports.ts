/**
 * The UDP ports on which the nodes receive tunnels, which containers must not reach. Pure.
 *
 * A node may have addresses that the fabric does not know, so a port is reserved at every address outside the pools. That
 * would cut containers off from a service of the outside, such as QUIC or a VPN, if a node uses its port. So privileged ports
 * and chosen WireGuard ports are closed only at the known addresses of their node. WireGuard authenticates each packet.
 */
import type { Ip } from "../../../base/addr/index.ts";
import type { UdpEndpoint } from "../../../kernel/index.ts";
import { backendOf, type TunnelPorts } from "../../../overlay/index.ts";
import {
  type EncryptionSetting,
  hasPublicAddress,
  isPublic,
  type NodeRecord,
} from "../../../registry/index.ts";

interface Fabric {
  readonly nodes: ReadonlyMap<string, Pick<NodeRecord, "fabric">>;
  readonly networks: ReadonlyMap<string, { readonly backend: string }>;
  readonly encryption?: EncryptionSetting;
  readonly isGuarded?: boolean;
}

const privilegedPortMax = 1023;
const defaultWireguardPorts: ReadonlySet<number> = new Set([51_872, 51_873]);
/** A view never changes, and may have 10,000 nodes. */
const known = new WeakMap<Fabric, Omit<TunnelPorts, "own">>();

export function tunnelPortsOf(view: Fabric, self: string): TunnelPorts {
  const ports = known.get(view) ?? portsOfAll(view);
  known.set(view, ports);
  const own = view.nodes.get(self)?.fabric?.wireguard?.port;
  const isOpen = ({ port }: UdpEndpoint) => port === own;
  const listens = own !== undefined && (ports.reserved.includes(own) || ports.endpoints.some(isOpen));
  return { ...ports, own: listens ? [own] : [] };
}

function portsOfAll({ nodes, networks, encryption = "unset", isGuarded }: Fabric): Omit<TunnelPorts, "own"> {
  const members = [...nodes.values()].flatMap(({ fabric }) => fabric ?? []);
  const usesWireguard =
    isGuarded ||
    members.some(({ wireguard }) => isPublic(wireguard)) ||
    (encryption !== "unset" && members.some(hasPublicAddress)) ||
    networks.values().some((network) => backendOf(network)?.encrypts);
  const reserved = new Set<number>();
  const endpoints: UdpEndpoint[] = [];
  const close = (port: number, isReserved: boolean, addresses: readonly Ip[]) => {
    if (isReserved) reserved.add(port);
    else endpoints.push(...addresses.map((ip) => ({ ip, port })));
  };
  for (const { underlay, vxlanPort, wireguard } of members) {
    close(vxlanPort, vxlanPort > privilegedPortMax, underlay);
    if (!usesWireguard || !wireguard) continue;
    const { port, publicAddress } = wireguard;
    const outer = publicAddress ? [publicAddress.ip] : [];
    close(port, defaultWireguardPorts.has(port), [...underlay, ...outer]);
    if (publicAddress) close(publicAddress.port, defaultWireguardPorts.has(publicAddress.port), outer);
  }
  return { reserved: [...reserved], endpoints };
}
