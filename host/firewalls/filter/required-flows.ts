/** The packets that a firewall must accept for Heddle to work, as examples of new connections. */
import {
  cidrFamily,
  cidrNth,
  type Family,
  familyOf,
  type Ip,
  parseCidr,
  parseIp,
} from "../../../base/addr/index.ts";
import { hostPrefix, vxlanDevice } from "../../../overlay/index.ts";
import { containerDns, type HostUses } from "../../doctor/uses.ts";
import type { Packet } from "./packet-filter.ts";

export interface RequiredFlow {
  readonly kind: "containers" | "outside" | "tunnel" | "names" | "vxlan" | "wireguard" | "control";
  /** Purpose of the traffic. */
  readonly purpose: string;
  readonly packet: Packet;
}

/** Examples of container interfaces and of a port; any other would do. */
const one = `${hostPrefix}0123456789ab`;
const another = `${hostPrefix}ba9876543210`;
const port = 8080;
/** Documentation addresses (RFC 5737, RFC 3849) that represent any external host. */
const externalHosts: Readonly<Record<Family, Ip>> = { 4: parseIp("192.0.2.1"), 6: parseIp("2001:db8::1") };

/** Used while no pool is known; no rule refers to them. */
const assumedPools = [parseCidr("10.72.0.0/16"), parseCidr("fd72::/64")];

/** @param uplink link of the default route, if any */
export function requiredFlows(uses: HostUses, uplink: string | undefined): readonly RequiredFlow[] {
  return [
    ...([4, 6] as const).flatMap((family) => containerFlows(uses, family, uplink)),
    ...(uplink === undefined ? [] : nodeFlows(uses, uplink)),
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
    flows.push({
      kind: "outside",
      purpose: "outgoing connections of containers",
      packet: { ...forwarded, to: externalHosts[family], inLink: one, outLink: uplink },
    });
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
  if (family === 4)
    flows.push({
      kind: "names",
      purpose: "DNS of containers",
      packet: { hook: "input", protocol: "udp", port: 53, from, to: containerDns.ip, inLink: one },
    });
  return flows;
}

function nodeFlows(uses: HostUses, inLink: string): readonly RequiredFlow[] {
  const { underlay, peers, vxlanPort, controlPort, wireguard } = uses;
  const [to = externalHosts[4]] = underlay;
  // A neighbour represents unknown peers, for firewalls that accept only the local network.
  const from = peers.find((peer) => familyOf(peer) === familyOf(to)) ?? to;
  const packet = { hook: "input", from, to, inLink } as const;
  const flows: RequiredFlow[] = [];
  if (vxlanPort !== undefined)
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
  if (controlPort !== undefined)
    flows.push({
      kind: "control",
      purpose: `agents joining (TCP ${controlPort})`,
      packet: { ...packet, protocol: "tcp", port: controlPort },
    });
  return flows;
}
