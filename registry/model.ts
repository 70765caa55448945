/**
 * Data model of the catalog and the key/value store: nodes, services, checks and keys, as stored and as returned to
 * readers. Records are immutable and JSON-safe, except KvRecord, which contains bytes.
 *
 * An entry is a record with the store revisions of its creation and of its last change, Consul's CreateIndex and
 * ModifyIndex.
 */

import type { Ip, Mac } from "../base/addr/index.ts";
import type { Coordinate } from "./coordinate/coordinate.ts";
import type { WireguardIdentity } from "./wireguard-identity.ts";

export type CheckStatus = "passing" | "warning" | "critical";

/** A version of Heddle, and the features that the previous release expects it to list. */
export interface Release {
  readonly version: string;
  readonly capabilities: readonly string[];
}

/** The zone of a node without `--zone`, which says nothing about its place. */
export const defaultZone = "default";

/** Returns true if both zones are given, and differ. */
export function areZonesApart(a = defaultZone, b = defaultZone): boolean {
  return a !== b && a !== defaultZone && b !== defaultZone;
}

/** Data that other nodes need to reach this node's containers. Absent for nodes outside the fabric. */
export interface FabricIdentity {
  readonly zone: string;
  /** Addresses of the node on the underlay, at most one per family. */
  readonly underlay: readonly Ip[];
  readonly vtepMac: Mac;
  readonly vxlanPort: number;
  /** Absent in old records. */
  readonly wireguard?: WireguardIdentity;
  /** Release of the agent. Absent in old records. */
  readonly release?: Release;
  /** Present from a revocation until the node joins again. The other nodes refuse its packets. */
  readonly isRevoked?: true;
  /** The node is down, and another node has taken its address (catalog/displacement.ts). */
  readonly isDisplaced?: true;
  /** The node is expected to vanish. Servers take this from its certificate. */
  readonly isEphemeral?: true;
  /** The tenant to which the machine belongs. Servers take this from its certificate. */
  readonly tenant?: string;
  /** Epoch of the node lease; a writer with a lower epoch is an outdated process of the same node. */
  readonly epoch: number;
}

/** Stored under `catalog/nodes/<node>`. */
export interface NodeRecord {
  readonly name: string;
  /** UUID; "" only for a node that a transaction created without one. */
  readonly id: string;
  /** `unknownAddress` if the node was registered without one, or with a host name. */
  readonly address: Ip;
  /** The address of a node outside the fabric, such as a hosted database, if that is a name. Heddle never resolves it. */
  readonly hostName?: string;
  readonly datacenter: string;
  readonly meta: Readonly<Record<string, string>>;
  readonly taggedAddresses: Readonly<Record<string, string>>;
  readonly fabric?: FabricIdentity;
}

/** Placeholder for a node without an address. The previous release reads only records that have one. */
export const unknownAddress = "0.0.0.0";

/** Returns the node's address for clients, which may be a host name; "" if it has none. */
export function addressOfNode({ address, hostName = "" }: Pick<NodeRecord, "address" | "hostName">): string {
  return address === unknownAddress ? hostName : address;
}

export interface Locality {
  readonly region: string;
  readonly zone: string;
}

export interface Weights {
  readonly passing: number;
  readonly warning: number;
}

export interface TaggedAddress {
  readonly address: string;
  readonly port: number;
}

/** One of several named ports of an instance. */
export interface NamedPort {
  readonly name: string;
  readonly port: number;
  readonly isDefault: boolean;
}

/** Stored under `catalog/services/<node>/<id>`. */
export interface ServiceRecord {
  readonly node: string;
  readonly id: string;
  readonly name: string;
  /** Consul's Kind: "" for an ordinary service. */
  readonly kind: string;
  readonly tags: readonly string[];
  /** An IP address or a host name; "" means the node's address. */
  readonly address: string;
  /** 0 if the service has no port; with `ports`, the default one. */
  readonly port: number;
  /** Several ports, one of which is the default. Absent if `port` is the only one. */
  readonly ports?: readonly NamedPort[];
  readonly meta: Readonly<Record<string, string>>;
  readonly weights: Weights;
  readonly enableTagOverride: boolean;
  readonly taggedAddresses: Readonly<Record<string, TaggedAddress>>;
  /** Consul's `Proxy`, stored and returned unchanged. Only its `DestinationServiceName` has an effect here. */
  readonly proxy?: Readonly<Record<string, unknown>>;
  /** The service speaks the mesh protocol itself (Consul's `Connect.Native`). Absent otherwise. */
  readonly connectNative?: true;
  /** Stored for clients; Heddle itself orders instances by the zone of their node. */
  readonly locality?: Locality;
  /** Unix socket of the instance on its node, stored for clients. */
  readonly socketPath?: string;
}

/** Fields by their names in Consul. May contain credentials, such as HTTP headers. */
export type ExternalProbe = Readonly<
  Record<string, string | number | boolean | readonly string[] | Readonly<Record<string, readonly string[]>>>
>;

/** Stored under `catalog/checks/<node>/<id>`. */
export interface CheckRecord {
  readonly node: string;
  readonly id: string;
  readonly name: string;
  readonly status: CheckStatus;
  readonly notes: string;
  readonly output: string;
  /** "" for a node check. */
  readonly serviceId: string;
  readonly serviceName: string;
  readonly serviceTags: readonly string[];
  /** `http`, `tcp`, `ttl`, …; "" when unknown. */
  readonly type: string;
  /** Go duration as shown to clients; "" if there is none. */
  readonly interval: string;
  readonly timeout: string;
  /** Consul's `Definition`, for the external program that runs the check. Absent for checks of agents. */
  readonly externalProbe?: ExternalProbe;
  /** Unix time at which the catalog received this status (catalog/change-time.ts). Absent if unknown, and on agents. */
  readonly changedAtMs?: number;
}

/** Stored under `kv/<key>` in a binary format (kv-codec.ts). */
export interface KvRecord {
  readonly key: string;
  readonly value: Uint8Array;
  /** Unsigned 64-bit number set by the client; Heddle does not interpret it. */
  readonly flags: bigint;
  readonly lockIndex: number;
  readonly session?: string;
  /** Lifetime after the last write or renewal. Absent: the key does not expire. */
  readonly ttlMs?: number;
  /** Lease of the store; when it expires, the store deletes `kv-ttl/<lease>`. Present together with `ttlMs`. */
  readonly lease?: string;
}

/** Effect on the keys that a session holds when it ends. */
export type SessionBehavior = "release" | "delete";

/** Stored under `sessions/<id>`. The only change after creation is `ending`. */
export interface SessionRecord {
  readonly id: string;
  readonly name: string;
  readonly node: string;
  readonly behavior: SessionBehavior;
  /** Time after the session's end during which nobody can lock the keys that it held. */
  readonly lockDelayMs: number;
  /** As the client wrote it; "" for a session without TTL. */
  readonly ttl: string;
  readonly nodeChecks: readonly string[];
  readonly serviceChecks: readonly string[];
  /** Consul's older field `Checks`, returned to clients that used it. `nodeChecks` contains them too. */
  readonly legacyChecks?: readonly string[];
  /** Lease of the store; when nobody renews it, the store deletes `session-ttl/<id>`. Absent without TTL. */
  readonly lease?: string;
  /** The tenant whose token created it. */
  readonly tenant?: string;
  /** An ending session cannot lock further keys. It is deleted when its last key is released. */
  readonly ending: boolean;
}

/** A user event, stored under `events/<id>` and written once. */
export interface EventRecord {
  readonly id: string;
  readonly name: string;
  /** Base64. */
  readonly payload: string;
  /** Regular expressions for the nodes that receive the event; "" matches all. */
  readonly nodeFilter: string;
  readonly serviceFilter: string;
  readonly tagFilter: string;
  /** With a service filter: the nodes that had such a service when the event was fired, in lower case. */
  readonly serviceNodes?: readonly string[];
}

/** Makes a prepared query answer every name that begins with the query's own name. */
export interface QueryTemplate {
  readonly kind: "name_prefix_match";
  /** Matched against the requested name; `${match(N)}` refers to its groups. "": none. */
  readonly regexp: string;
  readonly removeEmptyTags: boolean;
}

/** Fallback if a query finds no instance in this datacenter: another datacenter or a peer. */
export interface QueryTarget {
  readonly peer: string;
  readonly datacenter: string;
  /** Replace those of the query; Consul has neither. */
  readonly service?: string;
  readonly tags?: readonly string[];
}

/** A prepared query, stored under `queries/<id>`. */
export interface QueryRecord {
  readonly id: string;
  /** "" for a query that has only an id, or for a template that matches every name. */
  readonly name: string;
  /** The query is deleted with this session; "" for a permanent query. */
  readonly session: string;
  readonly template?: QueryTemplate;
  /** Settings of a template without a type: returned to clients, without effect. */
  readonly inactiveTemplate?: Omit<QueryTemplate, "kind">;
  readonly service: string;
  /** Selects instances that represent the service in a mesh. */
  readonly connect: boolean;
  readonly onlyPassing: boolean;
  /** All tags are required; an instance must not have a tag that is prefixed with `!`. */
  readonly tags: readonly string[];
  readonly nodeMeta: Readonly<Record<string, string>>;
  readonly serviceMeta: Readonly<Record<string, string>>;
  readonly ignoreCheckIds: readonly string[];
  /** A node, `_agent` or `_ip`: instances are sorted by proximity to it. "": random order. */
  readonly near: string;
  readonly failoverNearestN: number;
  readonly failoverDatacenters: readonly string[];
  readonly failoverTargets: readonly QueryTarget[];
  readonly dnsTtlMs: number;
}

/** Network coordinate of a node in a segment, stored under `catalog/coordinates/<node>/_<segment>`. */
export interface CoordinateRecord {
  readonly node: string;
  /** "" unless the network has segments. */
  readonly segment: string;
  readonly coordinate: Coordinate;
}

export interface Indexes {
  readonly createIndex: number;
  readonly modifyIndex: number;
}

export type NodeEntry = NodeRecord & Indexes;
export type ServiceEntry = ServiceRecord & Indexes;
export type CheckEntry = CheckRecord & Indexes;
export type KvEntry = KvRecord & Indexes;
export type EventEntry = EventRecord & Indexes;
export type QueryEntry = QueryRecord & Indexes;
export type CoordinateEntry = CoordinateRecord & Indexes;
export type SessionEntry = SessionRecord & Indexes;

/** One instance of a service with the node and checks that decide whether it is healthy. */
export interface ServiceInstance {
  readonly node: NodeEntry;
  readonly service: ServiceEntry;
  /** Node checks first (including `serfHealth`), then the checks of the instance. */
  readonly checks: readonly CheckEntry[];
}

/**
 * Kind of a service record that is the name of a container in a network. DNS
 * answers it; lists of services omit it.
 */
export const containerNameKind = "container";
/** The container name under which the names with a dot are listed. No container can have it. */
export const dottedNamesList = "*";
/** Tag of the one container name that a reverse lookup of its address returns. */
export const primaryNameTag = "primary";
/** Tag of a container name that Heddle has added, and that the runtime does not know. */
export const addedNameTag = "added";

/**
 * Returns the name of the service record for a container's name. Its dots distinguish it from service names that DNS
 * can query. Dots in the network's name are escaped, so that names of two networks never collide.
 */
export function containerServiceName(name: string, network: string): string {
  return `${name}.${network.replaceAll(".", "%2e")}.docker`.toLowerCase();
}

/** Reverses `containerServiceName`, in lower case; returns undefined for the name of an ordinary service. */
export function parseContainerService(
  service: string,
): { readonly name: string; readonly network: string } | undefined {
  const labels = service.split(".");
  if (labels.length < 3 || labels.pop() !== "docker") return undefined;
  const network = labels.pop()?.replaceAll("%2e", ".") ?? "";
  return { name: labels.join("."), network };
}

/** Check derived from the liveness of a fabric node. Clients of Consul look for this name. */
export const livenessCheckId = "serfHealth";

/** Checks that put a node or a service into maintenance; the service's id follows the second prefix. */
export const nodeMaintenanceCheck = "_node_maintenance";
export const serviceMaintenancePrefix = "_service_maintenance:";

export function isMaintenanceCheck({ id }: { readonly id: string }): boolean {
  return id === nodeMaintenanceCheck || id.startsWith(serviceMaintenancePrefix);
}

/** Returns the worst of the statuses; `passing` if there are none. */
export function worstStatus(checks: Iterable<{ readonly status: CheckStatus }>): CheckStatus {
  let worst: CheckStatus = "passing";
  for (const { status } of checks) {
    if (status === "critical") return "critical";
    if (status === "warning") worst = "warning";
  }
  return worst;
}
