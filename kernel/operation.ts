/**
 * Operations on a namespace, as data. Every `put` replaces, and every `delete` succeeds when there is nothing
 * to delete, so applying a plan twice equals applying it once. Only `link.create` is refused (EEXIST) when the
 * name is in use, because that link may belong to another program.
 */
import type { Ip, Mac } from "../base/addr/index.ts";
import type { FdbEntry, Neighbour, NetnsPath, Route, Rule } from "./objects.ts";

/** An end of a veth pair. */
export interface VethEnd {
  readonly name: string;
  readonly mac?: Mac;
  readonly alias?: string;
  /** Administratively up from the start; default false. */
  readonly up?: boolean;
}

export type LinkSpec =
  | {
      readonly kind: "veth";
      readonly name: string;
      readonly mac?: Mac;
      readonly mtu?: number;
      readonly alias?: string;
      readonly up?: boolean;
      /** The other end, created directly in its namespace. */
      readonly peer: VethEnd & { readonly netns?: NetnsPath; readonly mtu?: number };
    }
  | {
      readonly kind: "bridge";
      readonly name: string;
      readonly mac?: Mac;
      readonly mtu?: number;
      readonly alias?: string;
      readonly up?: boolean;
    }
  | {
      readonly kind: "vxlan";
      readonly name: string;
      readonly mac?: Mac;
      readonly mtu?: number;
      readonly alias?: string;
      readonly up?: boolean;
      readonly vni: number;
      readonly port: number;
      readonly local: Ip;
      readonly underlayIndex?: number;
      readonly learning: boolean;
    };

/** Fields to change on a link; absent ones stay. `masterIndex: 0` removes it from its bridge. */
export interface LinkChange {
  readonly name?: string;
  readonly mac?: Mac;
  readonly mtu?: number;
  readonly up?: boolean;
  readonly masterIndex?: LinkRef;
  readonly alias?: string;
  readonly netns?: NetnsPath;
  /** A frame may leave a bridge by the port on which it arrived (hairpin in bridge(8)). */
  readonly hairpin?: boolean;
  /** Local address of a VXLAN device, whose entries stay. Refused (EOPNOTSUPP) for another address family. */
  readonly local?: Ip;
}

/** A link by index, or by name for one that an earlier operation of the same list creates. */
export type LinkRef = number | string;

export type KernelOperation =
  | { readonly op: "link.create"; readonly link: LinkSpec }
  | { readonly op: "link.change"; readonly link: LinkRef; readonly change: LinkChange }
  | { readonly op: "link.delete"; readonly link: LinkRef }
  | {
      readonly op: "address.put" | "address.delete";
      readonly link: LinkRef;
      readonly ip: Ip;
      readonly prefix: number;
      /** rtnetlink scope, default 0; IPv6 addresses are added without duplicate detection (nodad). */
      readonly scope?: number;
      /** For IPv6: Linux chooses the address as a source only if it has no other. */
      readonly isDeprecated?: true;
      /**
       * An address that moves between hosts. It has the metric 7272 as its mark, gets no route of its prefix, and is
       * deprecated, so that IPv6 does not choose it as a source. Linux removes it after its lifetime.
       */
      readonly floating?: { readonly lifetimeSeconds: number | undefined };
    }
  | { readonly op: "route.put" | "route.delete"; readonly route: RouteSpec }
  /** A delete treats a missing selector as any, so rules should have unique priorities. */
  | { readonly op: "rule.put" | "rule.delete"; readonly rule: Rule }
  | { readonly op: "neighbour.put" | "neighbour.delete"; readonly neighbour: Referring<Neighbour> }
  | { readonly op: "fdb.put" | "fdb.delete"; readonly entry: Referring<FdbEntry> }
  | { readonly op: "sysctl.put"; readonly path: readonly string[]; readonly value: string };

/**
 * `route.delete` removes the route with the same destination, table, metric, type and protocol, and the same
 * link and next hop when they are given. Routes with another protocol stay. In IPv4 a missing metric matches
 * any: without a route of metric 0, the one with the lowest metric is deleted (fib_table_delete in Linux). In
 * IPv6 only link or next hop distinguish a unicast route from a rejecting one, so give one of them.
 */
export type RouteSpec = Omit<Route, "linkIndex"> & { readonly link?: LinkRef };

/** An entry whose link may be given by name instead of index. */
export type Referring<T extends { readonly linkIndex: number }> = Omit<T, "linkIndex"> & {
  readonly link: LinkRef;
};
