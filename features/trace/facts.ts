/**
 * Facts about one side of a connection, as the node of that end reads them. Hops are judged from them (hops/). A node
 * judges its own side, so nodes exchange hops and never facts.
 */

import type { ComponentStatus } from "../../api/index.ts";
import type { Cidr, Ip, Mac } from "../../base/addr/index.ts";
import type { NodePath } from "../../daemon/agent/index.ts";
import type { ExplainedInstance } from "../../dns/index.ts";
import type { ProbeResult, Route } from "../../kernel/index.ts";
import type { EntryPath } from "../../overlay/index.ts";
import type { RouteOf } from "../routes/agent/route-of.ts";
import type { PolicyDecision } from "./policy.ts";

/** One end of a connection. */
export interface TraceEnd {
  readonly kind: "container" | "node" | "outside";
  readonly address: Ip;
  /** Absent for an address outside of the fabric, and for one that no node has claimed. */
  readonly node?: string;
  readonly container?: string;
  readonly network?: string;
}

/** A container's interface. */
export interface InterfaceFacts {
  readonly ifname: string;
  /** The container's network namespace is gone. */
  readonly isGone: boolean;
  /** The runtime configures the container's end, so only the host's end was compared. */
  readonly isHostEndOnly?: true;
  /** Desired entries that Linux does not have, such as `container: route …` and `host: link … up`. */
  readonly missing: readonly string[];
  /** The tunnel, if the endpoint is a WireGuard peer. It has a `fix` unless it is connected. */
  readonly peer?: { readonly summary: string; readonly fix?: string } | undefined;
  /** MTU inside the container. */
  readonly mtu?: number;
}

/** How a node sends packets to an address. */
export interface PathFacts extends Omit<EntryPath, "kind"> {
  /** `outside`: the address is in no pool of the fabric. `segment`: both ends are in one layer-2 network. */
  readonly kind: EntryPath["kind"] | "outside" | "segment" | "bgp";
  /** The route that containers take to the address, and the node's sessions if it has a peer. */
  readonly bgp?: { readonly route: Route | undefined; readonly sessions: ComponentStatus | undefined };
  /** Link and next hop that Linux chooses; absent without a route. */
  readonly chosen?: { readonly link: string; readonly via?: Ip };
  /** The neighbour that Linux has resolved for that route, or failed to; absent for the tunnel. */
  readonly nextHop?: { readonly ip: Ip; readonly link: string; readonly mac?: Mac };
  /** Link with this node's address for other nodes. */
  readonly uplink?: string;
  /** The results of the probes to the other node. */
  readonly probed?: NodePath;
  /** Size of the largest packet that fits this path. */
  readonly mtu: number;
  /** The block of the address, if it has no route because the host uses a part of it. */
  readonly yielded?: { readonly block: Cidr; readonly use: string };
  /** A problem of the reconciler with one of the entries, which names its fix. */
  readonly problem?: string;
}

export interface NameFacts {
  readonly name: string;
  /** The address for which the name was looked up. */
  readonly client?: Ip;
  /** The meaning of the DNS answer. */
  readonly meaning: string;
  readonly addresses: readonly Ip[];
  /** Instances of the service, including those that the answer leaves out. */
  readonly instances: readonly ExplainedInstance[];
  /** Reasons why ACLs withhold entries from this node's DNS. */
  readonly hidden?: readonly string[];
}

export interface ServiceFacts {
  readonly address: Ip;
  /** Undefined if no service has the address. */
  readonly name: string | undefined;
  /** Present for a Service of Kubernetes. kube-proxy balances it, so `ports` are all its TCP ports and `balanced` is empty. */
  readonly namespace?: string;
  readonly port: number | undefined;
  /** Ports of the address that have a healthy instance. */
  readonly ports: readonly number[];
  /** Healthy instances behind `port`. */
  readonly instances: readonly { readonly ip: Ip; readonly port: number }[];
  /** Addresses that the kernel's table has for `port`. */
  readonly balanced: readonly string[];
}

/** A rule of another program that drops the connection. */
export interface FirewallFinding {
  readonly table: string;
  readonly chain: string;
  /** A command that accepts it. */
  readonly command: string;
}

export interface LiveFacts {
  /** Where the packets were sent from. */
  readonly from: "container" | "node";
  readonly timeoutMs: number;
  /** TCP if there is a port, otherwise ICMP. */
  readonly port?: number;
  readonly result: ProbeResult;
  /** ICMP echo to the same address, if there is a port. */
  readonly echo?: ProbeResult;
  /** TCP to the service address, if the target is an instance behind one. */
  readonly service?: ProbeResult;
  /** A packet as long as the MTU allows, if a short one was answered. */
  readonly long?: { readonly bytes: number; readonly result: ProbeResult };
  /** The same size between the nodes, with the tunnel's headers, if only TCP was answered. */
  readonly longUnderlay?: { readonly bytes: number; readonly result: ProbeResult };
  /** ICMP echo between the nodes, after silence. */
  readonly underlay?: { readonly to: Ip; readonly result: ProbeResult };
}

/** The packets to one of several instances of the target. */
export interface InstanceFacts {
  readonly end: TraceEnd;
  readonly port: number | undefined;
  /** Absent if no packet was sent. */
  readonly live?: LiveFacts;
}

export interface SideFacts {
  /** `sender` for the node of the first end. */
  readonly side: "sender" | "receiver";
  /** The end on this node. */
  readonly own: TraceEnd;
  /** The other end; absent if its name has no address. */
  readonly other?: TraceEnd;
  readonly port?: number;
  readonly name?: NameFacts;
  /** Present if the target is a service address; `other` is then one of its instances. */
  readonly service?: ServiceFacts;
  /** All instances of the target. `other` is the first one that loses packets, if there is one. */
  readonly instances?: readonly InstanceFacts[];
  /** Why this node's knowledge of the fabric may be out of date. */
  readonly outdated?: string | undefined;
  /** Absent if the end is no container, or if this node has no such container. */
  readonly interface?: InterfaceFacts;
  readonly policies: readonly PolicyDecision[];
  /** Present if the other end is in the range of a route. */
  readonly routed?: RouteOf;
  /** The path to the other end; absent if it is the tunnel to a gateway. */
  readonly path?: PathFacts;
  /** The address that the other end sees, if it is not the sender's own. */
  readonly masqueradedAs?: Ip;
  /** The container port behind a published port of this node. */
  readonly published?: { readonly ip: Ip; readonly port: number };
  /** Read only after silence. */
  readonly firewalls: readonly FirewallFinding[];
  /** Packet filters that could not be read after silence. */
  readonly unreadFilters?: readonly string[];
  /** The node's connection tracking table, if it was full after silence. */
  readonly fullTable?: { readonly summary: string; readonly fix: string };
  /** The node refuses the new connections of the network, because it fills that table. */
  readonly refusedNetwork?: { readonly summary: string; readonly fix: string };
  /** ICMP echo from this node to its container, after silence. */
  readonly localEcho?: ProbeResult;
  /** No packet was sent, because the caller may not probe the other end. */
  readonly isProbeForbidden?: true;
  /** Packets from this end to the other one. */
  readonly live?: LiveFacts;
}
