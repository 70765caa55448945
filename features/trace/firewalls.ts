/** Finds rules of other programs on this node that drop a connection, and a full table that does. Starts nft and iptables, about 0.1 s. */
import { familyOf, type Ip } from "../../base/addr/index.ts";
import { type Advice, shown } from "../../base/problems/index.ts";
import { shellWord } from "../../base/text/index.ts";
import type { FabricView } from "../../daemon/agent/index.ts";
import { dropOf, type HostView, type Packet, type PacketFilter, readFilters } from "../../host/index.ts";
import { conntrackFinding, readTableSize } from "../conntrack/room/problems.ts";
import { nodeEnd } from "./ends.ts";
import type { FirewallFinding, PathFacts, SideFacts, TraceEnd } from "./facts.ts";

/** A packet that a filter of this node sees. */
export interface FilteredPacket {
  readonly from: Ip;
  readonly to: Ip;
  readonly inLink: string;
  /** Absent if the packet ends on this node. */
  readonly outLink?: string;
  /** Absent: ICMP echo. */
  readonly port?: number;
  readonly isUdp?: boolean;
}

export interface FilteredSide extends Pick<SideFacts, "side" | "own" | "other"> {
  readonly other: TraceEnd;
  readonly path: PathFacts;
  readonly port: number | undefined;
  readonly link: { readonly hostIfname: string } | undefined;
}

export interface FirewallSources {
  readonly host: HostView;
  readonly view: () => FabricView;
  readonly vxlanPort: number;
  /** Returns the problem for which the node refuses a new connection, because connections like it fill the conntrack table. */
  readonly conntrackRefusal?: (
    client: Ip,
    server: Ip,
    tenantOwns?: (network: string) => boolean,
  ) => Advice | undefined;
}

export async function readFirewalls(
  { host, view, vxlanPort, conntrackRefusal }: FirewallSources,
  facts: FilteredSide,
): Promise<Pick<SideFacts, "firewalls" | "unreadFilters" | "fullTable" | "refusedNetwork">> {
  const { filters, unread } = await readFilters(host);
  const packets = [...filteredPackets(facts), ...tunnelled(facts, view(), vxlanPort)];
  const table = conntrackFinding(readTableSize(host));
  const [client, server] = facts.side === "sender" ? [facts.own, facts.other] : [facts.other, facts.own];
  const refusal = client.kind === "node" ? undefined : conntrackRefusal?.(client.address, server.address);
  return {
    firewalls: findDrops(filters, packets),
    unreadFilters: unread,
    ...(table?.code === "conntrack-full" && { fullTable: shown(table) }),
    ...(refusal && { refusedNetwork: refusal }),
  };
}

/** Packets that a node sends itself pass no filter that is read here. */
export function filteredPackets({ side, own, other, path, port, link }: FilteredSide): FilteredPacket[] {
  const { chosen } = path;
  if (!chosen || (link === undefined && (side === "sender" || own.kind === "container"))) return [];
  const [from, to] = side === "sender" ? [own.address, other.address] : [other.address, own.address];
  const [inLink = "", outLink] =
    side === "sender" ? [link?.hostIfname, chosen.link] : [chosen.link, link?.hostIfname];
  return [
    { from, to, inLink, ...(outLink !== undefined && { outLink }), ...(port !== undefined && { port }) },
  ];
}

/** The packets of the tunnel from the other node. */
function tunnelled({ own, other, path }: FilteredSide, view: FabricView, port: number): FilteredPacket[] {
  const [from, to] = [other, own].map(({ node = "" }) => nodeEnd(node, view)?.address);
  const isTunnelled = path.kind === "vxlan" || path.kind === "segment";
  if (!isTunnelled || !from || !to || path.uplink === undefined) return [];
  return [{ from, to, inLink: path.uplink, isUdp: true, port }];
}

export function findDrops(
  filters: readonly PacketFilter[],
  packets: readonly FilteredPacket[],
): FirewallFinding[] {
  return packets.map(packetOf).flatMap((packet) =>
    filters.flatMap((filter) => {
      const trail = dropOf(filter, packet);
      if (!trail) return [];
      const [first = ""] = trail;
      return [{ table: filter.table, chain: trail.at(-1) ?? "", command: accepting(filter, first, packet) }];
    }),
  );
}

function packetOf({ from, to, inLink, outLink, port, isUdp = false }: FilteredPacket): Packet {
  const icmp = familyOf(to) === 4 ? "icmp" : "ipv6-icmp";
  return {
    hook: outLink === undefined ? "input" : "forward",
    from,
    to,
    inLink,
    ...(outLink !== undefined && { outLink }),
    protocol: port === undefined ? icmp : isUdp ? "udp" : "tcp",
    port: port ?? 0,
  };
}

function accepting({ by, table }: PacketFilter, chain: string, { from, to, protocol, port }: Packet): string {
  const family = familyOf(to);
  if (by === "nft") {
    const ip = family === 4 ? "ip" : "ip6";
    const service = port === 0 ? `meta l4proto ${protocol}` : `${protocol} dport ${port}`;
    return `nft insert rule ${[...table.split(" "), chain].map(shellWord).join(" ")} ${ip} saddr ${from} ${ip} daddr ${to} ${service} accept`;
  }
  const program = family === 4 ? "iptables" : "ip6tables";
  const variant = by === "iptables-legacy" ? "-legacy" : "";
  return `${program}${variant} -I ${shellWord(chain)} -s ${from} -d ${to} -p ${protocol}${port === 0 ? "" : ` --dport ${port}`} -j ACCEPT`;
}
