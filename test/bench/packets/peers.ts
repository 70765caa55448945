/** The paths that Heddle's are compared with. */
import type { Family } from "../../../base/addr/index.ts";
import type { Host } from "../../lab/host.ts";
import type { PacketPath } from "./driver.ts";
import { openHostPair, runScript, underlayAddress } from "./host-pair.ts";

/** From host to host, without containers and netfilter: the limit of every path. */
export function bareHosts(cleanup: AsyncDisposableStack, family: Family): PacketPath {
  const [client, server] = openHostPair(cleanup);
  return { client, server, address: underlayAddress(family, 2) };
}

const plans = {
  4: { iptables: "iptables", pool: "10.60.0.0/16", groups: "224.0.0.0/4", block: 24, host: 32 },
  6: { iptables: "ip6tables", pool: "fd60::/48", groups: "ff00::/8", block: 64, host: 128 },
} as const;

/**
 * Imitates flannel's VXLAN backend with the plugin `bridge`: a bridge whose frames pass netfilter, a VXLAN
 * device with static entries, and iptables rules for forwarding and masquerading. It checks no source address.
 * The tunnel runs over IPv4 for both families, as Heddle's does.
 */
export function likeFlannel(cleanup: AsyncDisposableStack, family: Family): PacketPath {
  const { iptables, pool, groups, block, host: hostBits } = plans[family];
  const at = (node: number, last: number) =>
    family === 4 ? `10.60.${node}.${last}` : `fd60:0:0:${node}::${last}`;
  const mac = (node: number) => `02:00:00:00:00:0${node}`;
  const addNode = (host: Host, self: number, other: number) => {
    const container = host.addContainer("c");
    runScript(
      host,
      `sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1
       ip link add cni0 mtu 1450 up type bridge
       sysctl -qw net.bridge.bridge-nf-call-${iptables}=1
       ip address add ${at(self, 1)}/${block} dev cni0
       ip link add c0 mtu 1450 master cni0 up type veth peer name eth0 mtu 1450 netns ${container.id}
       ip link add vx0 address ${mac(self)} mtu 1450 up type vxlan id 1 dev eth0 dstport 8472 local ${host.address} nolearning
       ip address add ${at(self, 0)}/${hostBits} dev vx0
       ip neighbour add ${at(other, 0)} lladdr ${mac(other)} dev vx0 nud permanent
       bridge fdb add ${mac(other)} dev vx0 dst ${underlayAddress(4, other)} self permanent
       ip route add ${at(other, 0)}/${block} via ${at(other, 0)} dev vx0 onlink
       ${iptables} -A FORWARD -s ${pool} -j ACCEPT
       ${iptables} -A FORWARD -d ${pool} -j ACCEPT
       ${iptables} -t nat -A POSTROUTING -s ${pool} -d ${pool} -j RETURN
       ${iptables} -t nat -A POSTROUTING -s ${pool} ! -d ${groups} -j MASQUERADE --random-fully`,
    );
    runScript(
      container,
      `sysctl -qw net.ipv6.conf.eth0.accept_dad=0
       ip link set eth0 up
       ip address add ${at(self, 2)}/${block} dev eth0
       ip route add default via ${at(self, 1)}`,
    );
    return container;
  };
  const [first, second] = openHostPair(cleanup);
  return { client: addNode(first, 1, 2), server: addNode(second, 2, 1), address: at(2, 2) };
}
