/** The objects of a network namespace, as plain data: links, addresses, routes, rules, neighbours and FDB entries. */
import type { Cidr, Family, Ip, Mac } from "../base/addr/index.ts";

export type LinkDetail =
  | { readonly kind: "veth"; readonly peerIndex: number }
  | { readonly kind: "bridge" }
  | {
      readonly kind: "vxlan";
      readonly vni: number;
      readonly port: number;
      readonly local?: Ip;
      /** Index of the underlay link the outer packets are bound to; absent when the route decides. */
      readonly underlayIndex?: number;
      readonly learning: boolean;
    }
  | { readonly kind: "other"; readonly type: string };

/**
 * Settings of one link below `/proc/sys/net/FAMILY/conf/LINK`, by family and name. A dump of links includes
 * them, so reading all of them opens no file. Those of IPv6 are absent where the kernel has no IPv6.
 */
export type LinkSettings = Readonly<Partial<Record<LinkSettingName, number>>>;

export type LinkSettingName =
  | "ipv4/forwarding"
  | "ipv4/rp_filter"
  | "ipv4/src_valid_mark"
  | "ipv4/route_localnet"
  | "ipv6/forwarding"
  | "ipv6/accept_ra"
  | "ipv6/disable_ipv6";

export interface Link {
  readonly index: number;
  readonly name: string;
  readonly mac?: Mac;
  readonly mtu: number;
  /** Administratively up (IFF_UP). */
  readonly up: boolean;
  /** Index of the bridge this link is a port of. */
  readonly masterIndex?: number;
  /** See `LinkChange`; absent when false. */
  readonly hairpin?: true;
  /** IFLA_IFALIAS; the ownership mark of links, `heddle:…`. */
  readonly alias?: string;
  readonly settings?: LinkSettings;
  readonly detail: LinkDetail;
}

export interface Address {
  readonly linkIndex: number;
  readonly ip: Ip;
  readonly prefix: number;
  /** rtnetlink scope: 0 universe, 253 link, 254 host. */
  readonly scope: number;
  /** A global IPv6 address that changes for privacy (RFC 8981), or that has not passed the detection of duplicates. */
  readonly isUnstable?: true;
  /** An IPv6 address whose preferred lifetime has ended (RFC 4862). */
  readonly isDeprecated?: true;
}

export type RouteType = "unicast" | "local" | "unreachable" | "blackhole" | "prohibit";

export interface Route {
  readonly to: Cidr;
  readonly type: RouteType;
  readonly linkIndex?: number;
  /** Next hop; may be IPv6 for an IPv4 destination (RTA_VIA). */
  readonly via?: Ip;
  /** It has further next hops, which are not listed. */
  readonly isMultipath?: true;
  readonly onlink?: boolean;
  readonly source?: Ip;
  /** The program that created it (rtm_protocol); 72 is Heddle. */
  readonly protocol: number;
  /** 254 is main. */
  readonly table: number;
  /** Absent for the family's default: 0 in IPv4, 1024 in IPv6. */
  readonly metric?: number;
  readonly mtu?: number;
  /** rtnetlink scope: 0 universe, 253 link, 254 host; absent for the default of the type and next hop. */
  readonly scope?: number;
}

export interface Rule {
  readonly family: Family;
  readonly priority: number;
  readonly from?: Cidr;
  readonly to?: Cidr;
  /** Name of the link on which the packet has arrived. */
  readonly inLink?: string;
  readonly fwmark?: number;
  readonly fwmask?: number;
  readonly table: number;
  readonly protocol: number;
  /** Ignores routes of the table whose prefix length is this or shorter (suppress_prefixlength in ip-rule(8)). */
  readonly suppressPrefix?: number;
}

export interface Neighbour {
  readonly linkIndex: number;
  readonly ip: Ip;
  readonly mac?: Mac;
  readonly permanent: boolean;
  /** A proxy entry (NTF_PROXY): this host replies for `ip` on the link. */
  readonly proxy?: boolean;
}

export interface FdbEntry {
  readonly linkIndex: number;
  readonly mac: Mac;
  /** VXLAN remote; absent for a plain bridge entry. */
  readonly destination?: Ip;
  readonly permanent: boolean;
}

/** Path of a namespace, for example /run/netns/c1 or /proc/1234/ns/net. */
export type NetnsPath = string;
