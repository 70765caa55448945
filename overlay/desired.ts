/** The desired state of a node in terms of the fabric: the input of the plan. Plain JSON, apart from `extension`. */
import { isDeepStrictEqual } from "node:util";
import type { Cidr, Ip, Mac, Vni } from "../base/addr/index.ts";
import type { Isolation } from "../base/reach/index.ts";
import type { UdpEndpoint } from "../kernel/index.ts";
import type { AttachedEndpoint } from "./endpoint/spec.ts";
import type { TableEntry } from "./entry/table-entry.ts";
import type { NftObject } from "./nft/syntax.ts";

export type { Isolation };

export interface FabricSelf {
  readonly name: string;
  /** At most one per family is used: the first. */
  readonly underlay: readonly Ip[];
  /** Assigned once and kept, so that the entries on other nodes stay valid across a restart. */
  readonly vtepMac: Mac;
  readonly vni: Vni;
  readonly vxlanPort: number;
  readonly zone: string;
  /**
   * The node's own addresses in the fabric, at most one per family. The host uses them as the source of its
   * own VXLAN traffic, so that replies return by the same path. Without one, Linux picks an underlay address; a
   * container's reply to that leaves the tunnel, where the underlay may drop it as spoofed.
   */
  readonly fabric?: readonly Ip[];
  /** Blocks that this node has claimed; path probes use addresses from them. */
  readonly blocks?: readonly Cidr[];
  /** Absent while the fabric needs no WireGuard. */
  readonly wireguard?: SelfTunnel;
}

/** This node in the WireGuard mesh (wireguard/). */
export interface SelfTunnel {
  readonly link: string;
  /** Absent until the node's key is published. */
  readonly probeAddress?: Ip;
  /** No node or network has asked for WireGuard, so a path through it matters only while packets take it. */
  readonly isOptional?: true;
}

/** Another member of the mesh, with the results of its probes. */
export interface RemoteTunnel {
  readonly probeAddress: Ip;
  /** Only WireGuard reaches the node. */
  readonly avoidsVxlan: boolean;
  /** Size of the largest packet that passes WireGuard. */
  readonly mtu?: number;
  /** This node neither sends VXLAN to the node, nor accepts it. */
  readonly isVxlanClosed?: true;
  /** VXLAN would reach the node, and is avoided only because it is readable. Layer-2 networks have no other tunnel. */
  readonly carriesFrames?: true;
  /** The way leads over public addresses, or a tenant's machine could forge its packets, so no backend but `bgp` may take it without WireGuard. */
  readonly isSealed?: true;
  /** One of the two nodes is a tenant's machine, whose packets a closed direct path would refuse (`closesDirect`). */
  readonly avoidsDirect?: true;
  /** The ports of the two nodes that must be open for a handshake, in words. */
  readonly ports?: string;
}

/** The source addresses from which the VXLAN port accepts packets. */
export interface VxlanSenders {
  readonly nodes: readonly Ip[];
  /** Further nodes, for the tunnels of layer-2 networks only. */
  readonly segmentNodes?: readonly Ip[];
  /** All private addresses too, because a router between two nodes may translate them. */
  readonly admitsPrivate: boolean;
  /** The operator's nodes have left their direct paths too, so these accept nothing. */
  readonly closesDirect?: true;
}

export interface FabricNetwork {
  readonly name: string;
  readonly pools: readonly Cidr[];
  /** How its nodes reach each other: a name from backends/index.ts, or of a later release. */
  readonly backend: string;
  /** Traffic that leaves the fabric uses the node's address as its source. */
  readonly masquerade: boolean;
  readonly policy: Isolation;
  /** Its containers and those on the hosts' own bridges do not reach each other. */
  readonly separate?: true;
  /**
   * Closes it to machines outside of the fabric. With `auto`, the options of Docker can open it. `beside-docker` is the
   * same, but only on a node whose Docker closes its own bridges, as in release 0.10.0.
   */
  readonly routedClients?: "closed" | "auto" | "beside-docker";
  /** Its containers have the floor of nft/tenant-floor.ts. */
  readonly tenant?: string;
  /** The parts of `siteRanges` that are open to this tenant's network. */
  readonly allow?: readonly Cidr[];
  /** Outside ranges that its containers never reach. */
  readonly deny?: readonly Cidr[];
  /** Outside ranges in which they reach only name servers. */
  readonly denyExceptDns?: readonly Cidr[];
}

/** The fabric's machines, and what the containers of tenants reach there. */
export interface TenantFloor {
  /** All their known addresses outside the pools. */
  readonly machines: readonly Ip[];
  /** The endpoints of their HTTPS API. */
  readonly apis: readonly { readonly ip: Ip; readonly port: number }[];
  /** The HTTPS API of this node. Without `ip`, it listens on all addresses. */
  readonly ownApi?: { readonly ip?: Ip; readonly port: number } | undefined;
  /** The published ports of tenants on other nodes. No address belongs to two nodes. */
  readonly remotePorts: readonly {
    readonly node: string;
    readonly addresses: readonly Ip[];
    readonly ports: readonly PublishedPort[];
  }[];
}

/** Containers that an option of Docker opens to machines outside of the fabric. */
export interface RoutedOpening {
  readonly to: Cidr;
  /** Absent: all packets. */
  readonly port?: { readonly protocol: PublishedPort["protocol"]; readonly number: number };
  /** Name of the incoming link. Absent: all links. */
  readonly from?: string;
}

export interface RemotePrefix {
  readonly network: string;
  readonly cidr: Cidr;
}

export interface RemoteNode {
  readonly name: string;
  readonly underlay: readonly Ip[];
  readonly vtepMac: Mac;
  readonly vxlanPort: number;
  readonly zone: string;
  /** Blocks and static addresses that the node holds. */
  readonly prefixes: readonly RemotePrefix[];
  readonly tunnel?: RemoteTunnel;
  /** Another node, or this one, has the same underlay address. */
  readonly sharesAddress?: true;
}

/** Another node that belongs to a tenant. */
export interface TenantMachine extends Pick<RemoteNode, "name" | "underlay" | "vtepMac"> {
  readonly tenant: string;
  /** Its underlay addresses outside the pools. */
  readonly hostAddresses: readonly Ip[];
  /** All of its addresses in the pools. */
  readonly prefixes: readonly Cidr[];
}

/** The addresses of all revoked nodes, apart from those that a current node has. */
export interface RevokedAddresses {
  readonly underlay: readonly Ip[];
  readonly prefixes: readonly Cidr[];
}

/** A port of the host that leads to a container of this node. */
export interface PublishedPort {
  readonly protocol: "tcp" | "udp" | "sctp";
  /** Absent: every address of the host. */
  readonly hostIp?: Ip;
  readonly hostPort: number;
  readonly ip: Ip;
  readonly port: number;
}

/** A block or address of this node that BIRD announces to BGP peers. */
export interface AnnouncedPrefix {
  readonly cidr: Cidr;
  /** BIRD announces it as the MED: of two nodes, the one with the lower value receives the packets. */
  readonly metric: number;
  /** A public address. Unlike a block, it has no unused part to refuse. */
  readonly isServed?: true;
}

/** The UDP ports of the nodes' tunnels, besides this node's VXLAN port. Containers must not reach them. */
export interface TunnelPorts {
  /** Ports of this node. */
  readonly own: readonly number[];
  /** Ports that are closed at every address outside the pools. */
  readonly reserved: readonly number[];
  /** Ports that are closed at one address. */
  readonly endpoints: readonly UdpEndpoint[];
}

/** Returns the entries with which the network's backend would lead the prefix to the node; none if it cannot. */
export type Carrier = (network: FabricNetwork, remote: RemoteNode, prefix: Cidr) => readonly TableEntry[];

/** Kernel state whose code only some fabrics load (features/routes/). Its functions are pure, so the same object has the same results. */
export interface DesiredExtension {
  /** The ranges to which its routes lead another way than the host's, so that a strict rp_filter would drop their packets. */
  readonly ranges: readonly Cidr[];
  /** Returns further entries. Their routes are in `extensionTables`. */
  entries(desired: NodeDesired, carry: Carrier): readonly TableEntry[];
  /** Returns the objects of the table `inet heddle` with further rules. */
  table(objects: readonly NftObject[]): NftObject[];
}

export interface NodeDesired {
  readonly self: FabricSelf;
  readonly networks: readonly FabricNetwork[];
  readonly remotes: readonly RemoteNode[];
  readonly endpoints: readonly AttachedEndpoint[];
  readonly tenantMachines?: readonly TenantMachine[];
  readonly revoked?: RevokedAddresses;
  /** Monotonic time at which the kernel ends the node lease (nft/fence.ts). Absent: never. */
  readonly leaseEndMs?: number | undefined;
  readonly tunnelPorts?: TunnelPorts;
  /** Absent: all. */
  readonly vxlanSenders?: VxlanSenders;
  /** Adds the rules of nft/probes.ts. Without `readsAnswers`, they need no nflog in the kernel. */
  readonly pathProbes?: { readonly node: string; readonly readsAnswers: boolean };
  readonly published?: readonly PublishedPort[];
  readonly floor?: TenantFloor;
  /** The upgrade is finished. */
  readonly isRaised?: true;
  /** Outside ranges that are closed to tenants. Absent until the upgrade is finished. */
  readonly siteRanges?: readonly Cidr[];
  /** The ranges of the routes whose gateway this node is. They count as `siteRanges`. */
  readonly exitRanges?: readonly Cidr[];
  /** The ranges of all routes in which this node takes part, each with the pools that it admits. */
  readonly routedRanges?: readonly { readonly range: Cidr; readonly pools: readonly Cidr[] }[];
  readonly routedOpenings?: readonly RoutedOpening[];
  readonly announced?: readonly AnnouncedPrefix[];
  /**
   * Pools that overlap with addresses the host itself uses. They are not closed (pool-guard.ts), which would cut
   * those off.
   */
  readonly sharedPools?: readonly Cidr[];
  /** Pools of containers whose interfaces other plugins create. They count as routed before those add their routes. */
  readonly delegatedPools?: readonly Cidr[];
  /** Ranges of service addresses, at most one per family (service-addresses/). */
  readonly serviceRanges?: readonly Cidr[];
  /** Ranges of public addresses. */
  readonly publicRanges?: readonly Cidr[];
  /** The public addresses that are on no LAN of this node. They get a route like that of `serviceRanges`. */
  readonly publicRoutes?: readonly Cidr[];
  readonly extension?: DesiredExtension;
}

/** True if the states differ at most in what changes with the node's containers, or with time. */
export function isSameFabric(a: NodeDesired, b: NodeDesired): boolean {
  const ignored = { endpoints: 0, published: 0, routedOpenings: 0, leaseEndMs: 0, extension: 0 };
  return a.extension === b.extension && isDeepStrictEqual({ ...a, ...ignored }, { ...b, ...ignored });
}
