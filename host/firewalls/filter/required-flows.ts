/** The packets that a firewall must accept for Heddle to work, as examples. */
import {
  type Cidr,
  cidrFamily,
  cidrLast,
  cidrNth,
  type Family,
  familyOf,
  type Ip,
  parseCidr,
  parseIp,
} from "../../../base/addr/index.ts";
import { hostPrefix, vxlanDevice } from "../../../overlay/index.ts";
import { etcdPorts } from "../../../store/index.ts";
import { containerDns, type HostUses } from "../../doctor/uses.ts";
import type { Packet } from "./packet-filter.ts";

export interface RequiredFlow {
  readonly kind:
    | ("containers" | "outside" | "replies" | "tunnel" | "direct" | "public")
    | ("names" | "answers" | "loopback" | "vxlan" | "wireguard" | "control");
  /** Purpose of the traffic. */
  readonly purpose: string;
  readonly packet: Packet;
  /** For `direct`: the pool whose packets arrive without a tunnel. */
  readonly pool?: Cidr;
  /** For `tunnel` and `replies` on a gateway: the range of the route. */
  readonly range?: Cidr;
  /** For `names`: the beginning of the interfaces' names, unless they are Heddle's. */
  readonly linkPrefix?: string;
  /** For `public`: the address that clients dial. */
  readonly address?: Ip;
  /** For `control` in the server's second address family: the same packet in the first one. */
  readonly inFirstFamily?: Packet;
}

export interface HostLinks {
  /** The link of the default route, if any. */
  readonly uplink: string | undefined;
  /** The link with the node's address, unless no packet arrives there. */
  readonly underlayLink?: string | undefined;
  /** The addresses of that link, or else of the uplink, without link-local ones. */
  readonly addresses?: readonly Ip[];
}

/** Examples of container interfaces and of a port; any other would do. */
const one = `${hostPrefix}0123456789ab`;
const another = `${hostPrefix}ba9876543210`;
const port = 8080;
const reply = { states: ["established"], hasBenefitOfDoubt: true } as const;
/** Documentation addresses (RFC 5737, RFC 3849) that represent any external host. */
export const externalHosts: Readonly<Record<Family, Ip>> = {
  4: parseIp("192.0.2.1"),
  6: parseIp("2001:db8::1"),
};

/** Used while no pool is known; no rule refers to them. */
const assumedPools = [parseCidr("10.72.0.0/16"), parseCidr("fd72::/64")];

export function requiredFlows(
  uses: HostUses,
  { uplink, underlayLink = uplink, addresses = [] }: HostLinks,
): readonly RequiredFlow[] {
  const flows = [
    ...([4, 6] as const).flatMap((family) => containerFlows(uses, family, uplink)),
    ...routeClientFlows(uses),
    ...bridgeQueries(uses),
    ...(uses.engineDns ? hostNetworkDns() : []),
    ...(underlayLink === undefined ? [] : arrivingFlows(uses, underlayLink)),
    ...(underlayLink === undefined ? [] : nodeFlows(uses, underlayLink, addresses)),
    ...(uplink === undefined ? [] : peerFlows(uses, uplink)),
  ];
  return [...flows, ...flows.flatMap(beforeRouting), ...serviceFlows(uses), ...routeFlows(uses)];
}

function tunnelsOf({ isVxlanClosed, wireguard }: HostUses): string[] {
  return [...(isVxlanClosed ? [] : [vxlanDevice]), ...(wireguard ? [wireguard.link] : [])];
}

/** These flows name no `range`, because another gateway would not help. */
function routeClientFlows(uses: HostUses): RequiredFlow[] {
  return (uses.routeClients ?? []).flatMap(({ range, client, isRelayed }) => {
    const purpose = `the route to ${range}`;
    const sent = {
      hook: "forward",
      protocol: "tcp",
      port,
      from: cidrLast(client),
      to: cidrLast(range),
    } as const;
    return tunnelsOf(uses).flatMap((outLink): RequiredFlow[] => [
      { kind: "containers", purpose, packet: { ...sent, inLink: one, outLink } },
      ...(isRelayed && outLink !== vxlanDevice
        ? [{ kind: "tunnel", purpose, packet: { ...sent, inLink: outLink, outLink } } as const]
        : []),
    ]);
  });
}

/** A gateway forwards from each tunnel to the ranges of its routes. */
function routeFlows(uses: HostUses): RequiredFlow[] {
  const tunnels = tunnelsOf(uses);
  return (uses.routeExits ?? []).flatMap(({ range, link, client }) => {
    const from = cidrLast(client);
    const to = cidrLast(range);
    const flow = { purpose: `the route to ${range}`, range };
    const sent = { hook: "forward", protocol: "tcp", port } as const;
    return tunnels.flatMap((tunnel): RequiredFlow[] => [
      { ...flow, kind: "tunnel", packet: { ...sent, from, to, inLink: tunnel, outLink: link } },
      {
        ...flow,
        kind: "replies",
        packet: { ...sent, ...reply, from: to, to: from, inLink: link, outLink: tunnel },
      },
    ]);
  });
}

/** Filters of reserved addresses often list the default range, which lies in 240.0.0.0/4. */
function serviceFlows({ pools, serviceRanges = [] }: HostUses): RequiredFlow[] {
  return serviceRanges.flatMap((range) => {
    const pool = pools.find(({ cidr }) => cidrFamily(cidr) === cidrFamily(range));
    if (!pool) return [];
    const ends = { from: cidrNth(pool.cidr, 2), to: cidrNth(range, 1), inLink: one };
    return {
      kind: "containers",
      purpose: `service addresses (${range})`,
      packet: {
        hook: "prerouting",
        protocol: "tcp",
        port,
        ...ends,
        isBeforeNat: true,
        hasBenefitOfDoubt: true,
      },
    };
  });
}

/** Filters before routing often drop documentation addresses, so only flows with real addresses are judged there. */
function beforeRouting(flow: RequiredFlow): RequiredFlow[] {
  const { outLink: _, ...packet } = flow.packet;
  const isReal =
    packet.from !== packet.to &&
    !Object.values(externalHosts).some((ip) => ip === packet.from || ip === packet.to);
  return isReal && packet.hook !== "output"
    ? [{ ...flow, packet: { ...packet, hook: "prerouting", hasBenefitOfDoubt: true } }]
    : [];
}

/** Connections to containers that arrive without a tunnel. */
function arrivingFlows({ directPools = [], publicTargets = [] }: HostUses, inLink: string): RequiredFlow[] {
  const forwarded = { hook: "forward", protocol: "tcp", port, inLink, outLink: one } as const;
  return [
    ...directPools.map(
      (pool): RequiredFlow => ({
        kind: "direct",
        purpose: "traffic from other nodes",
        pool,
        packet: { ...forwarded, from: cidrNth(pool, 2), to: cidrNth(pool, 3) },
      }),
    ),
    ...publicTargets.map(
      ({ address, ip: to, port: reached }): RequiredFlow => ({
        kind: "public",
        address,
        purpose: `outside clients of public address ${address}`,
        packet: {
          ...forwarded,
          from: externalHosts[familyOf(to)],
          to,
          port: reached,
          states: ["new", "dnat"],
          hasBenefitOfDoubt: true,
        },
      }),
    ),
  ];
}

function containerFlows(uses: HostUses, family: Family, uplink: string | undefined): readonly RequiredFlow[] {
  const pools = uses.pools.length > 0 ? uses.pools.map(({ cidr }) => cidr) : assumedPools;
  const pool = pools.find((cidr) => cidrFamily(cidr) === family);
  if (!pool) return [];
  const from = cidrNth(pool, 2);
  const to = cidrNth(pool, 3);
  const forwarded = { hook: "forward", protocol: "tcp", port, from, to } as const;
  const flows: RequiredFlow[] = [
    {
      kind: "containers",
      purpose: "traffic between containers",
      packet: { ...forwarded, inLink: one, outLink: another },
    },
  ];
  if (uplink !== undefined)
    flows.push(
      {
        kind: "outside",
        purpose: "outgoing connections of containers",
        packet: { ...forwarded, to: externalHosts[family], inLink: one, outLink: uplink },
      },
      {
        kind: "replies",
        purpose: "outgoing connections of containers",
        packet: { ...forwarded, ...reply, from: externalHosts[family], inLink: uplink, outLink: one },
      },
    );
  if (uses.vxlanPort !== undefined)
    flows.push({
      kind: "tunnel",
      purpose: "traffic from other nodes",
      packet: { ...forwarded, inLink: vxlanDevice, outLink: one },
    });
  if (uses.wireguard) {
    const { link, isRelay } = uses.wireguard;
    for (const outLink of isRelay ? [one, link] : [one])
      flows.push({
        kind: "tunnel",
        purpose: "traffic from WireGuard",
        packet: { ...forwarded, inLink: link, outLink },
      });
  }
  return family === 4 ? [...flows, ...dnsFlows(from)] : flows;
}

/** Returns the first packet of a connection to another node's container, as it leaves without a tunnel. */
export function leavingPacket(from: Ip, to: Ip, outLink: string): Packet {
  return { hook: "postrouting", protocol: "tcp", port, from, to, inLink: one, outLink };
}

/** Returns a DNS query of a container of the pool, before routing. */
export function arrivingQuery(pool: Cidr): Packet {
  const ends = { from: cidrNth(pool, 2), to: containerDns.ip, isToHost: true };
  return { hook: "prerouting", protocol: "udp", port: containerDns.port, inLink: one, ...ends };
}

/** Docker generates a name for each new bridge, so one rule covers all such names. */
function bridgeQueries({ dnsLinks = [] }: HostUses): RequiredFlow[] {
  return dnsLinks.map(({ link: inLink, subnet }) => ({
    kind: "names",
    purpose: "DNS of containers on Docker's bridges",
    linkPrefix: /^br-[0-9a-f]{12}$/.test(inLink) ? "br-" : inLink,
    packet: {
      hook: "input",
      protocol: "udp",
      port: 53,
      from: cidrNth(subnet, 2),
      to: containerDns.ip,
      inLink,
    },
  }));
}

/**
 * A container in the host's network sends from the address that it asks, so queries and answers both go to that link-local
 * address. Oracle Cloud's images reject it, with one rule per protocol.
 */
function hostNetworkDns(): RequiredFlow[] {
  const ends = { from: containerDns.ip, to: containerDns.ip, isToHost: true, hasBenefitOfDoubt: true };
  const passages = [
    { hook: "output", inLink: "", outLink: "lo" },
    { hook: "input", inLink: "lo" },
  ] as const;
  const directions = [{ port: containerDns.port }, { ...reply, sourcePort: containerDns.port, port: 45_678 }];
  return containerDns.protocols.flatMap((protocol) =>
    passages.flatMap((passage) =>
      directions.map((direction) => ({
        kind: "loopback",
        purpose: "DNS of containers in the host's network",
        packet: { ...ends, ...passage, ...direction, protocol },
      })),
    ),
  );
}

function dnsFlows(container: Ip): RequiredFlow[] {
  const purpose = "DNS of containers";
  const query = { hook: "input", port: 53, from: container, to: containerDns.ip, inLink: one } as const;
  const answer = {
    hook: "output",
    sourcePort: 53,
    port: 45_678,
    from: containerDns.ip,
    to: container,
  } as const;
  return [
    { kind: "names", purpose, packet: { ...query, protocol: "udp" } },
    { kind: "answers", purpose, packet: { ...answer, ...reply, protocol: "udp", inLink: "", outLink: one } },
  ];
}

/** Peers, such as laptops, come from the Internet, also if the nodes use a private link. */
function peerFlows(
  { underlay: [to = externalHosts[4]], peerPort }: HostUses,
  inLink: string,
): RequiredFlow[] {
  if (peerPort === undefined) return [];
  const from = externalHosts[familyOf(to)];
  const packet = { hook: "input", from, to, inLink, protocol: "udp", port: peerPort } as const;
  return [{ kind: "wireguard", purpose: `WireGuard peers (UDP ${peerPort})`, packet }];
}

function nodeFlows(uses: HostUses, inLink: string, addresses: readonly Ip[]): readonly RequiredFlow[] {
  const { underlay, peers, vxlanPort, controlPort, wireguard } = uses;
  const [first = externalHosts[4]] = underlay;
  const packetTo = (to: Ip) => {
    // A neighbour represents unknown peers, for firewalls that accept only the local network.
    const from = peers.find((peer) => familyOf(peer) === familyOf(to)) ?? to;
    return { hook: "input", from, to, inLink } as const;
  };
  const packet = packetTo(first);
  const flows: RequiredFlow[] = [];
  if (vxlanPort !== undefined && !uses.isVxlanClosed)
    flows.push({
      kind: "vxlan",
      purpose: `VXLAN (UDP ${vxlanPort})`,
      packet: { ...packet, protocol: "udp", port: vxlanPort },
    });
  if (wireguard)
    flows.push({
      kind: "wireguard",
      purpose: `WireGuard (UDP ${wireguard.port})`,
      packet: { ...packet, protocol: "udp", port: wireguard.port },
    });
  if (controlPort !== undefined) {
    const joining = { ...packet, protocol: "tcp", port: controlPort } as const;
    flows.push({ kind: "control", purpose: `agents joining (TCP ${controlPort})`, packet: joining });
    const second = addresses.find((ip) => familyOf(ip) !== familyOf(first));
    if (second && uses.isControlDualStack)
      flows.push({
        kind: "control",
        purpose: `agents joining by IPv${familyOf(second)} (TCP ${controlPort})`,
        packet: { ...joining, ...packetTo(second) },
        inFirstFamily: joining,
      });
  }
  for (const port of uses.runsEtcd ? Object.values(etcdPorts) : [])
    flows.push({
      kind: "control",
      purpose: `etcd of the servers (TCP ${port})`,
      packet: { ...packet, protocol: "tcp", port },
    });
  return flows;
}
