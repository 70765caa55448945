/** The host resources that Heddle uses. Checks compare them with the state of the host. */
import { type Cidr, type Family, type Ip, parseIp } from "../../base/addr/index.ts";
import type { NetworkRecord } from "../../ipam/index.ts";
import type { SharedRange } from "../ranges/shared-ranges.ts";

export interface ListenAddress {
  readonly ip: Ip;
  readonly port: number;
  readonly protocols: readonly ("tcp" | "udp")[];
  /** Option that changes the address, if any. */
  readonly option?: string;
}

/** An address range of containers. */
export interface NetworkPool {
  readonly network: string;
  readonly cidr: Cidr;
}

/** A rule of another program that leads a lost probe to its own routing table. */
export interface DivertingRule {
  readonly priority: number;
  readonly table: number;
  readonly route: Cidr;
}

export interface ProbeFindings {
  /** The containers' traffic that this host loses. */
  readonly losses: readonly {
    /** Completes "this host loses …". */
    readonly what: string;
    readonly family: Family;
    readonly isUntracked: boolean;
    /** True for the containers' DNS queries. */
    readonly isQuery?: boolean;
    /** The probe was dropped, and it entered by another link than the one to which its source is routed. */
    readonly failsReversePath: boolean;
  }[];
  /** `ofIpv6` is present if both families are diverted. */
  readonly divertedBy?: DivertingRule & { readonly ofIpv6?: DivertingRule };
  /** Why no probes can be sent. */
  readonly obstacle?: string;
}

export interface HostUses {
  readonly isRunning: boolean;
  readonly pools: readonly NetworkPool[];
  /** Parts of the pools that the host itself uses. */
  readonly sharedRanges: readonly SharedRange[];
  /** The networks of those pools, for the advice to recreate them. */
  readonly sharedNetworks?: readonly NetworkRecord[];
  /** This node's addresses on the underlay. */
  readonly underlay: readonly Ip[];
  /** Underlay addresses of other nodes. */
  readonly peers: readonly Ip[];
  /** Those of revoked nodes, which `peers` leaves out. */
  readonly revokedPeers?: readonly Ip[];
  /** Port for VXLAN packets from other nodes; absent if there can be no other nodes. */
  readonly vxlanPort?: number;
  /** No other node uses VXLAN with this one, so the firewall need not open that port. */
  readonly isVxlanClosed?: true;
  /** Absent while the fabric needs no WireGuard. */
  readonly wireguard?: { readonly link: string; readonly port: number; readonly isRelay: boolean };
  /** Port for WireGuard peers; absent unless this node is their gateway. */
  readonly peerPort?: number;
  /** The ranges for which this node is a gateway, each with its link and the addresses of one of its clients. */
  readonly routeExits?: readonly { readonly range: Cidr; readonly link: string; readonly client: Cidr }[];
  /** The ranges whose packets this node sends to a gateway, each with the addresses of one of its clients. */
  readonly routeClients?: readonly {
    readonly range: Cidr;
    readonly client: Cidr;
    readonly isRelayed: boolean;
  }[];
  /** Pools whose packets arrive from other nodes without a tunnel. */
  readonly directPools?: readonly Cidr[];
  /** The fabric addresses at both ends of one such path per network and family. */
  readonly directEnds?: readonly { readonly from: Ip; readonly to: Ip }[];
  /** Containers of this node that serve a public address. */
  readonly publicTargets?: readonly { readonly address: Ip; readonly ip: Ip; readonly port: number }[];
  /** Ranges of service addresses, while a service has one. */
  readonly serviceRanges?: readonly Cidr[];
  /** Bridges of a container engine whose containers ask the agent for names. */
  readonly dnsLinks?: readonly { readonly link: string; readonly subnet: Cidr }[];
  /** The bridges of the networks that users have created in Docker. */
  readonly dockerBridges?: readonly { readonly link: string; readonly network: string }[];
  /** Present while Heddle is the first name server of a Docker Engine, or will be after its restart. */
  readonly engineDns?: {
    /** The engine's other name servers. */
    readonly further: readonly Ip[];
    /** The agent's `--upstream`; without it, the agent asks `further` for Docker's containers. */
    readonly upstream?: readonly string[];
    /** The servers in the agent's `--forward`. */
    readonly ofZones: readonly string[];
  };
  /** `unset`: the operator has turned it neither on nor off. Absent if it is turned off, or the kernel refuses it. */
  readonly fastPath?: "on" | "unset";
  /** The things that the fast path does not know, and for which it steps aside. */
  readonly fastPathAside?: readonly {
    /** For example `the qdisc clsact on eth0`. */
    readonly what: string;
    /** Completes "… take the normal path". */
    readonly extent: string;
    readonly cost: "all" | "some" | "tunnel";
    /** Only for a rule of a firewall: its name for `fast-path-harmless`. */
    readonly name?: string;
  }[];
  /** The findings of the agent's container probes. */
  readonly probes?: ProbeFindings;
  /** Port for agents of other hosts. */
  readonly controlPort?: number;
  /** True if that port is open in both address families. */
  readonly isControlDualStack?: boolean;
  /** True on a server with a member of the etcd that Heddle runs. */
  readonly runsEtcd?: boolean;
  readonly listens: readonly ListenAddress[];
  readonly dataDir: string;
  /** Process ids of Heddle on this host. */
  readonly pids: readonly number[];
}

/** Address of the containers' DNS. */
export const containerDns: ListenAddress = {
  ip: parseIp("169.254.1.1"),
  port: 53,
  protocols: ["udp", "tcp"],
};

const loopback = parseIp("127.0.0.1");

/** Returns Heddle's default uses, for a host on which it does not run. */
export function defaultUses(dataDir: string): HostUses {
  return {
    isRunning: false,
    pools: [],
    sharedRanges: [],
    underlay: [],
    peers: [],
    vxlanPort: 4789,
    listens: [
      { ip: loopback, port: 8500, protocols: ["tcp"], option: "--http" },
      { ip: loopback, port: 8600, protocols: ["tcp", "udp"], option: "--dns" },
      containerDns,
    ],
    dataDir,
    pids: [],
  };
}
