/**
 * The contract of a backend: how the nodes of a network reach each other. Users choose it by its name in `index.ts`.
 * Backends are pure: they return kernel entries and devices as data, which the plan compares with the kernel. Entries that a backend no longer returns disappear from the node, so it needs no code for removal.
 */

import { type Cidr, type Ip, privateMac } from "../../base/addr/index.ts";
import { lazyCrypto } from "../../base/memory/index.ts";
import { type LinkSpec, mainTable, type RoutePath, spreadMetric } from "../../kernel/index.ts";
import type { FabricNetwork, FabricSelf, RemoteNode } from "../desired.ts";
import type { BridgeLink, Segment } from "../endpoint/spec.ts";
import { deviceAlias, routeProtocol } from "../entry/ownership.ts";
import type { TableEntry } from "../entry/table-entry.ts";
import type { DirectCandidate } from "../path/path-prober.ts";
import { fabricMtu } from "../underlay.ts";

export interface Backend {
  /** Describes the backend in the help text of `--backend`, in a few words. */
  readonly summary: string;
  /** Returns the kernel entries that carry a prefix of the network to a remote node, or the reason why it cannot. */
  carry(remote: RemoteNode, prefix: Cidr, context: BackendContext): CarryResult;
  /** Returns the links that Heddle creates for the network. Each exists while an entry of a backend is on it. */
  devices?(context: BackendContext): readonly Device[];
  /** Returns the name of the bridge whose ports are the network's containers. Absent: each has a routed link. */
  bridgeName?(network: FabricNetwork): string;
  /** Packets may use the VXLAN device, so the node's own address in the fabric may be one of the network's. */
  readonly usesVxlan?: true;
  /** Packets to the network may cross a link between two nodes without a tunnel. */
  readonly usesSharedLinks?: true;
  /** BGP peers learn the blocks of the network, and nodes learn the routes between them. */
  readonly usesBgp?: true;
  /** Packets from and to the network cross between nodes only inside WireGuard. */
  readonly encrypts?: true;
}

export interface BackendContext {
  readonly self: FabricSelf;
  readonly network: FabricNetwork;
  /** All networks, `network` included. */
  readonly networks: readonly FabricNetwork[];
  /** Names of the bridges that containers of this node are ports of. */
  readonly bridges: ReadonlySet<string>;
  readonly underlayMtu: number;
  readonly paths: ReadonlyMap<Ip, RoutePath>;
  /** Names of links by index. */
  readonly linkNames: ReadonlyMap<number, string>;
  /** Names of links of other programs. */
  readonly foreignLinks: ReadonlySet<string>;
  /** Direct paths that probes have proven, with keys from `pathKey`. */
  readonly proven: ReadonlySet<string>;
  /** Name of the node's WireGuard link, if it is up. */
  readonly wireguardLink?: string | undefined;
  /** The node's own address belongs to an encrypted network, so routes with that source must use WireGuard. */
  readonly isSourceEncrypted?: boolean;
}

export type CarryResult =
  | {
      readonly kind: "entries";
      /** In the order in which they must be added. Entries that several prefixes share may repeat. */
      readonly entries: readonly TableEntry[];
      /** A path without a tunnel that is to be probed. */
      readonly candidate?: DirectCandidate;
    }
  | { readonly kind: "unable"; readonly why: string; readonly fix?: string };

/** A link of a backend. Networks may share one by returning the same. */
export interface Device {
  /** The alias comes from `deviceAlias`, which marks the link as Heddle's. */
  readonly link: DeviceLink;
  /** Entries that it has as long as it exists, such as its addresses. */
  readonly entries: readonly TableEntry[];
  /** Name of the bridge that it is a port of. */
  readonly bridge?: string;
}

export type DeviceLink =
  | BridgeLink
  | (Extract<LinkSpec, { readonly kind: "vxlan" }> & Required<Pick<LinkSpec, "mac" | "mtu" | "alias">>);

/** The route to a block of another node. Each has its own metric because there are so many: see spreadMetric. */
export function blockRoute(
  to: Cidr,
  hop: {
    readonly via?: Ip;
    readonly link: string;
    readonly onlink?: boolean;
    readonly source?: Ip | undefined;
    readonly mtu?: number | undefined;
  },
): TableEntry {
  const { via, link, onlink = false, source, mtu } = hop;
  const metric = spreadMetric(to);
  const base = { to, type: "unicast", link, protocol: routeProtocol, table: mainTable } as const;
  const route = {
    ...base,
    ...(via === undefined ? {} : { via }),
    ...(mtu === undefined ? {} : { mtu }),
    ...(metric === undefined ? {} : { metric }),
    ...(onlink ? { onlink } : {}),
    ...(source === undefined ? {} : { source }),
  };
  return { kind: "route", route };
}

/** The segment of a network whose containers are ports of the bridge `name`. Each node has a MAC of its own there. */
export function segmentOn(
  name: string,
  { self, network, underlayMtu }: Pick<BackendContext, "self" | "network" | "underlayMtu">,
): Segment {
  const mac = privateMac(
    lazyCrypto().createHash("sha256").update(`bridge ${network.name} ${self.name}`).digest(),
  );
  const mtu = fabricMtu(underlayMtu, self.underlay);
  const alias = deviceAlias(`bridge ${network.name}`);
  return { bridge: { kind: "bridge", name, mac, mtu, alias }, pools: network.pools };
}

export function unable(why: string, fix?: string): CarryResult {
  return { kind: "unable", why, ...(fix !== undefined && { fix }) };
}
