/** An endpoint: one interface of one container, as plain data that survives in a journal. */
import type { Cidr, Family, Ip, Mac } from "../../base/addr/index.ts";
import type { LinkSpec, NetnsPath } from "../../kernel/index.ts";
import type { ContainerRouting, DefaultRoute } from "./routing.ts";

/**
 * The runtime itself moves the peer into the container and sets its name, addresses and routes there, as Docker
 * does. The container then has no permanent neighbour entry for the gateway. The host end has the gateway's
 * address and replies for it, whatever routes the host has.
 */
export interface HandOver {
  /** Name of the peer while it waits in the host's namespace. */
  readonly peerIfname: string;
  /** Gateways that the runtime sets, one per family. Two interfaces of one container cannot share them. */
  readonly gateways: readonly Ip[];
  /** The ranges of routes that the runtime leads to this interface. */
  readonly ranges?: readonly Cidr[];
}

export type BridgeLink = Extract<LinkSpec, { readonly kind: "bridge" }> &
  Required<Pick<LinkSpec, "mac" | "mtu" | "alias">>;

/** The link-layer segment of a network whose containers are ports of a bridge. */
export interface Segment {
  readonly bridge: BridgeLink;
  /** Their addresses are on the link. */
  readonly pools: readonly Cidr[];
}

export interface EndpointSpec {
  readonly containerId: string;
  /** Name inside the container, for example `eth0`. */
  readonly ifname: string;
  readonly netns: NetnsPath;
  /** Name of the host end; see `hostInterfaceName`. */
  readonly hostIfname: string;
  readonly mac: Mac;
  readonly hostMac: Mac;
  readonly mtu: number;
  /** At least one; each is a /32 or /128 on the interface, except in a segment. */
  readonly addresses: readonly Ip[];
  /** Absent: the peer is created directly in `netns` and configured here. */
  readonly handover?: HandOver;
  /** Absent: the endpoint is routed. */
  readonly segment?: Segment;
  /** Absent: the addresses are on the interface. Otherwise they lie behind a router in `netns`, which has these. */
  readonly nextHops?: Readonly<Record<Family, Ip>>;
  /** Default `first`. */
  readonly defaultRoute?: DefaultRoute;
  /** Pools of the interface's network: routes to them matter in a container with several interfaces. */
  readonly pools?: readonly Cidr[];
  /** The decision of the first attachment, for a repeated one. */
  readonly routing?: ContainerRouting;
  /** Host ports are published to this container, including those on 127.0.0.1. */
  readonly isPublished?: boolean;
}

export interface AttachedEndpoint extends EndpointSpec {
  /** One per family of the addresses. */
  readonly gateways: readonly Ip[];
}

/**
 * The fields that detaching needs; it works when the namespace and the rest of the spec are gone. With `netns`
 * and `ifname`, the interface's name is free in the container when detaching is done.
 */
export type DetachTarget = Pick<EndpointSpec, "hostIfname" | "addresses"> &
  Partial<Pick<EndpointSpec, "netns" | "ifname" | "routing">>;
