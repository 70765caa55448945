/**
 * The contents of the nftables table `inet heddle_policy`, as data that can be compared:
 *
 * - Two base chains on `forward`: `egress` decides by the source, then `ingress` by the destination. An accept in the
 *   first does not skip the second.
 * - Two sets let endpoints reach themselves.
 * - Four verdict maps lead from the address of an endpoint of this node to its chain.
 * - One chain for all endpoints that the same policies select. It tries the rules of each policy, then refuses.
 * - Two sets, one per family, contain all peers that are selected by labels, as pairs of an address and the number of a
 *   selection. Linux searches the sets of a table one by one, so a set per selection would load in quadratic time.
 * - Two more sets contain the named ports of pods, as triples of an address, a port and the number of a selection.
 * - Three more contain the longer lists of address ranges and of ports (listed-values.ts).
 * - Two more contain the addresses that endpoints have learned from DNS, with timeouts (learned-sets.ts).
 * - While a policy limits queries, a base chain on `input` and two maps keep its endpoints from the node's other resolvers.
 *
 * A chain never changes: its name contains a hash of its rules. So two tables differ in names and elements only.
 */
import type { Cidr, Ip } from "../../../base/addr/index.ts";
import type { Chain } from "../../../overlay/index.ts";
import type { NamedPort, PeerGroup } from "../../../policy/index.ts";

export type Direction = "ingress" | "egress";
export const directions: readonly Direction[] = ["egress", "ingress"];

/** Its kind names the sets that have its members. */
export type Selected =
  /** The members of a peer group while it selects these networks (`chosenNetworks`). */
  | { readonly kind: "peers"; readonly group: PeerGroup; readonly networks: string }
  /** The pods' ports with this name. An ingress rule needs only those of this node. */
  | { readonly kind: "ports"; readonly port: NamedPort; readonly direction: Direction }
  /** The addresses that the source has learned for these names, which are sorted. */
  | { readonly kind: "names"; readonly patterns: readonly string[] }
  /** The first addresses or ports of ranges that have one size. */
  | { readonly kind: "ranges" | "numbers"; readonly values: readonly string[] };

/** Its members have its number in the sets. `id` is the same for the same meaning in every process. */
export type Selection = Selected & { readonly id: string; readonly number: number };

export interface DirectionTable {
  /** Endpoint of this node → its chain; `open` for one that no policy selects. */
  readonly verdicts: ReadonlyMap<Ip, string>;
  /** Pools of the routed networks with a policy: an endpoint there without a verdict is closed. */
  readonly guarded: ReadonlySet<Cidr>;
}

/** A container's port of a bridge, with its chain per direction. */
export interface SegmentPort extends Readonly<Record<Direction, string>> {
  readonly name: string;
  /** From 1; the same as long as the port exists. */
  readonly number: number;
  readonly ips: readonly Ip[];
  /** It may send only from its own addresses. False if only policies in audit mode concern it. */
  readonly isGuarded: boolean;
}

/** The layer-2 networks that have a policy and a container on this node: see segment-parts.ts. */
export interface SegmentTable {
  /** Those of the networks with a guarded port. */
  readonly pools: readonly Cidr[];
  readonly ports: readonly SegmentPort[];
}

/** The policies that select an endpoint. None of them allows a packet that reaches the end of its chain. */
export interface PolicyRefusal {
  readonly direction: Direction;
  /** `SCOPE/NAME`, sorted. */
  readonly policies: readonly string[];
  /** The policies are in audit mode, so the packet was accepted. */
  readonly isAudit?: true;
}

/** The DNS names of one rule. */
export interface NameSelection {
  readonly number: number;
  readonly patterns: readonly string[];
}

export interface FilterTable extends Readonly<Record<Direction, DirectionTable>> {
  /** By name. A chain stays the same object, so the keeper does not compare it. */
  readonly chains: ReadonlyMap<string, Chain>;
  /** By the mark of the refused packets (nft/refusals.ts). */
  readonly refusals: ReadonlyMap<number, PolicyRefusal>;
  /** The elements of each selection, without its number. */
  readonly members: ReadonlyMap<Selection, ReadonlySet<string>>;
  /** The rules by name that apply to each address of an endpoint. */
  readonly named: ReadonlyMap<Ip, readonly NameSelection[]>;
  /** Endpoint whose queries are limited → its chain for queries to other resolvers of the node. */
  readonly resolvers: ReadonlyMap<Ip, string>;
  readonly segments?: SegmentTable;
}

export const open = "";

const noEndpoints: DirectionTable = { verdicts: new Map(), guarded: new Set() };
export const emptyTable: FilterTable = {
  egress: noEndpoints,
  ingress: noEndpoints,
  chains: new Map(),
  refusals: new Map(),
  members: new Map(),
  named: new Map(),
  resolvers: new Map(),
};
