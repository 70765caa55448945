/**
 * Keys of the records in the store. Node names and ids are percent-encoded, so that each is exactly one segment of a
 * key. Keys of the key/value store are not encoded, so that a prefix remains a prefix.
 */
import { identityOf, type TenantRecord } from "../base/tenancy/index.ts";
import { aclPrefixes } from "./acl/acl-codec.ts";

export const catalogPrefix = "catalog/";
export const nodesPrefix = "catalog/nodes/";
export const servicesPrefix = "catalog/services/";
export const checksPrefix = "catalog/checks/";
const coordinatesPrefix = "catalog/coordinates/";
/** `ipam` writes the networks. The registry only reads the pools of tenants. */
export const networksPrefix = "ipam/networks/";
export const livePrefix = "live/";
export const serversPrefix = "servers/";
/** Names the server processes whose majority confirms reads. No restore may replace it. */
export const seatsKey = "seats";
/** The registry does not load the pulses of servers, so they wake no reader. */
export const pulsesPrefix = "pulses/";
export const kvPrefix = "kv/";
export const kvTtlPrefix = "kv-ttl/";
export const historyPrefix = "kv-history/";
export const historyCutsPrefix = "kv-history-cuts/";
export const historyRulesPrefix = "kv-history-rules/";
export const sessionsPrefix = "sessions/";
export const eventsPrefix = "events/";
export const queriesPrefix = "queries/";
export const queryNamesPrefix = "query-names/";
/** The key of a policy contains its network and its name. */
export const networkPoliciesPrefix = "network-policies/";
/** Copies of Kubernetes' policies. */
export const clusterPoliciesPrefix = "cluster-policies/";
/** The sets of `heddle apply`. The registry does not load them, but snapshots contain the declared ones. */
export const setsPrefix = "sets/";
export const declaredSetsPrefix = `${setsPrefix}declared/`;
/** The names of services that tenants hold. The registry does not load them, and the views of agents have the same prefix. */
export const heldNamesPrefix = "tenant-names/";
export const sessionTtlPrefix = "session-ttl/";
export const serviceAddressPrefix = "service-addresses/";
export const serviceRangesKey = `${serviceAddressPrefix}ranges`;
export const publicAddressPrefix = `${serviceAddressPrefix}public/`;
const assignedPrefix = `${serviceAddressPrefix}names/`;

export function nodeKey(node: string): string {
  return nodesPrefix + encodeSegment(node);
}

export function pulseKey(id: string): string {
  return pulsesPrefix + id;
}

export function liveKey(node: string): string {
  return livePrefix + encodeSegment(node);
}

export function serverKey(id: string): string {
  return serversPrefix + encodeSegment(id);
}

/** Prefix of all services of a node. */
export function nodeServicesPrefix(node: string): string {
  return `${servicesPrefix}${encodeSegment(node)}/`;
}

/** Prefix of all checks of a node. */
export function nodeChecksPrefix(node: string): string {
  return `${checksPrefix}${encodeSegment(node)}/`;
}

/** Prefix of a node's coordinates. */
export function nodeCoordinatesPrefix(node: string): string {
  return `${coordinatesPrefix}${encodeSegment(node)}/`;
}

/** The segment's name may be empty; the part after a slash may not, so a `_` precedes the name. */
export function coordinateKey(node: string, segment: string): string {
  return `${nodeCoordinatesPrefix(node)}_${encodeSegment(segment)}`;
}

export function serviceKey(node: string, id: string): string {
  return nodeServicesPrefix(node) + encodeSegment(id);
}

export function checkKey(node: string, id: string): string {
  return nodeChecksPrefix(node) + encodeSegment(id);
}

export function kvKey(key: string): string {
  return kvPrefix + key;
}

/** Exists while the TTL of the key with this lease runs. */
export function kvTtlKey(lease: string): string {
  return kvTtlPrefix + encodeSegment(lease);
}

/** `name` has at most 36 characters, so that it fits behind the longest key. */
export function historyKey(key: string, name: string): string {
  return `${historyPrefix}${key}/${name}`;
}

export function historyCutKey(name: string): string {
  return historyCutsPrefix + name;
}

export function historyRuleKey(prefix: string): string {
  return historyRulesPrefix + encodeSegment(prefix);
}

/** Names of services are case-insensitive. */
export function assignedOffsetKey(service: string): string {
  return assignedPrefix + encodeSegment(service.toLowerCase());
}

/** The time of its creation tells a tenant from its predecessor. */
export function heldNamesOf(tenant: TenantRecord): string {
  return `${heldNamesPrefix}${identityOf(tenant)}/`;
}

export function sessionKey(id: string): string {
  return sessionsPrefix + encodeSegment(id);
}

export function networkPolicyKey(network: string, name: string): string {
  return `${networkPoliciesPrefix}${encodeSegment(network)}/${encodeSegment(name)}`;
}

/** `scope` is `CLUSTER:NAMESPACE`. */
export function clusterPolicyKey(scope: string, name: string): string {
  return `${clusterPoliciesPrefix}${encodeSegment(scope)}/${encodeSegment(name)}`;
}

/** Prefix of all policies of a cluster. */
export function clusterPoliciesOf(cluster: string): string {
  return clusterPoliciesPrefix + encodeSegment(`${cluster}:`);
}

/** Exists once all policies of the cluster have been copied. */
export function policyClusterKey(cluster: string): string {
  return clusterPoliciesPrefix + encodeSegment(cluster);
}

/** Returns the scope and the name of a policy; undefined for any other key. */
export function parsePolicyKey(key: string): readonly [scope: string, name: string] | undefined {
  if (!key.startsWith(networkPoliciesPrefix) && !key.startsWith(clusterPoliciesPrefix)) return undefined;
  const [, scope, name] = key.split("/").map(decodeSegment);
  return scope === undefined || name === undefined ? undefined : [scope, name];
}

/** Exists while the session's TTL runs. */
export function sessionTtlKey(id: string): string {
  return sessionTtlPrefix + encodeSegment(id);
}

export function eventKey(id: string): string {
  return eventsPrefix + encodeSegment(id);
}

export function queryKey(id: string): string {
  return queriesPrefix + encodeSegment(id);
}

/** Contains the id of the query with this name; names are case-insensitive. */
export function queryNameKey(name: string): string {
  return queryNamesPrefix + encodeSegment(name.toLowerCase());
}

type IdKind = "session" | "sessionTtl" | "kvTtl" | "event" | "query";

export type KeyParts =
  | { readonly kind: "node" | "live"; readonly node: string }
  | { readonly kind: "server"; readonly id: string }
  | { readonly kind: "networkPolicy" | "acl" | "network"; readonly key: string }
  | { readonly kind: "service" | "check"; readonly node: string; readonly id: string }
  | { readonly kind: "coordinate"; readonly node: string; readonly segment: string }
  | { readonly kind: IdKind; readonly id: string }
  | { readonly kind: "kvVersion"; readonly key: string; readonly name: string }
  | { readonly kind: "historyCut"; readonly name: string }
  | { readonly kind: "historyRule"; readonly prefix: string }
  | { readonly kind: "serviceRanges" }
  | { readonly kind: "seats" }
  | { readonly kind: "publicAddress"; readonly id: string }
  | { readonly kind: "serviceAddress"; readonly service: string }
  | { readonly kind: "kv"; readonly key: string };

/** Parses a store key; returns undefined if it does not belong to the registry. */
export function parseKey(storeKey: string): KeyParts | undefined {
  if (storeKey.startsWith(kvPrefix)) return { kind: "kv", key: storeKey.slice(kvPrefix.length) };
  if (storeKey.startsWith(livePrefix)) return node("live", storeKey.slice(livePrefix.length));
  if (storeKey.startsWith(nodesPrefix)) return node("node", storeKey.slice(nodesPrefix.length));
  if (storeKey.startsWith(servicesPrefix)) return pair("service", storeKey.slice(servicesPrefix.length));
  if (storeKey.startsWith(checksPrefix)) return pair("check", storeKey.slice(checksPrefix.length));
  if (storeKey.startsWith(serversPrefix)) return withId("server", storeKey.slice(serversPrefix.length));
  if (storeKey.startsWith(coordinatesPrefix)) return coordinate(storeKey.slice(coordinatesPrefix.length));
  if (parsePolicyKey(storeKey)) return { kind: "networkPolicy", key: storeKey };
  if (storeKey.startsWith(sessionsPrefix)) return withId("session", storeKey.slice(sessionsPrefix.length));
  if (storeKey.startsWith(historyPrefix)) return version(storeKey.slice(historyPrefix.length));
  if (storeKey.startsWith(historyCutsPrefix))
    return { kind: "historyCut", name: storeKey.slice(historyCutsPrefix.length) };
  if (storeKey.startsWith(historyRulesPrefix)) {
    const prefix = decodeSegment(storeKey.slice(historyRulesPrefix.length));
    return prefix === undefined ? undefined : { kind: "historyRule", prefix };
  }
  if (storeKey.startsWith(kvTtlPrefix)) return withId("kvTtl", storeKey.slice(kvTtlPrefix.length));
  if (storeKey.startsWith(sessionTtlPrefix))
    return withId("sessionTtl", storeKey.slice(sessionTtlPrefix.length));
  if (storeKey.startsWith(eventsPrefix)) return withId("event", storeKey.slice(eventsPrefix.length));
  if (storeKey.startsWith(queriesPrefix)) return withId("query", storeKey.slice(queriesPrefix.length));
  if (aclPrefixes.some((prefix) => storeKey.startsWith(prefix))) return { kind: "acl", key: storeKey };
  if (storeKey.startsWith(networksPrefix)) return { kind: "network", key: storeKey };
  if (storeKey === seatsKey) return { kind: "seats" };
  if (storeKey === serviceRangesKey) return { kind: "serviceRanges" };
  if (storeKey.startsWith(publicAddressPrefix))
    return { kind: "publicAddress", id: storeKey.slice(publicAddressPrefix.length) };
  if (storeKey.startsWith(assignedPrefix)) {
    const service = decodeSegment(storeKey.slice(assignedPrefix.length));
    return service ? { kind: "serviceAddress", service } : undefined;
  }
  return undefined;
}

/** A lone surrogate has no UTF-8 encoding; it becomes U+FFFD instead of causing an exception. */
function encodeSegment(text: string): string {
  return encodeURIComponent(text.toWellFormed());
}

function decodeSegment(segment: string): string | undefined {
  try {
    return decodeURIComponent(segment);
  } catch {
    return undefined;
  }
}

function node(kind: "node" | "live", segment: string): KeyParts | undefined {
  const name = decodeSegment(segment);
  return name ? { kind, node: name } : undefined;
}

function version(rest: string): KeyParts | undefined {
  const slash = rest.lastIndexOf("/");
  return slash > 0
    ? { kind: "kvVersion", key: rest.slice(0, slash), name: rest.slice(slash + 1) }
    : undefined;
}

function withId(kind: IdKind | "server", segment: string): KeyParts | undefined {
  const id = decodeSegment(segment);
  return id ? { kind, id } : undefined;
}

function coordinate(rest: string): KeyParts | undefined {
  const slash = rest.indexOf("/_");
  const name = decodeSegment(rest.slice(0, Math.max(slash, 0)));
  const segment = decodeSegment(rest.slice(slash + 2));
  return name && segment !== undefined ? { kind: "coordinate", node: name, segment } : undefined;
}

function pair(kind: "service" | "check", rest: string): KeyParts | undefined {
  const slash = rest.indexOf("/");
  const name = decodeSegment(rest.slice(0, Math.max(slash, 0)));
  const id = decodeSegment(rest.slice(slash + 1));
  return slash > 0 && name && id ? { kind, node: name, id } : undefined;
}

/** A change of several policies that is under way (policy/policy-change.ts). */
export const policyChangesPrefix = "policy-changes/";
export const committedChangeKey = `${policyChangesPrefix}committed`;
