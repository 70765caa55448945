/**
 * Nodes, services and checks in memory, the indexes for reads, and the topics that each change affects. Pure:
 * receives changes in order of revision and marks topics through a callback.
 *
 * Changes of different kinds may arrive in any order, such as a check before its service or a service before its
 * node. All are accepted. Reads omit entries whose node is still missing, and its arrival marks the same topics.
 */
import { type Ip, isIp, parseIp } from "../../base/addr/index.ts";
import type { CoordinateTopic } from "../coordinate/coordinate-state.ts";
import { checkKey, liveKey, nodeKey, serviceKey } from "../keys.ts";
import {
  type CheckEntry,
  type CheckStatus,
  containerNameKind,
  type NodeEntry,
  type ServiceEntry,
  type ServiceInstance,
} from "../model.ts";
import { pathsOf, ResourceIndex } from "../resource/resource-index.ts";
import { serverService } from "../servers/server-record.ts";
import type { SessionTopic, Topic } from "../wait/topic.ts";
import { ChecksByService } from "./checks-by-service.ts";
import { ServiceTags } from "./service-tags.ts";

export interface Liveness {
  readonly node: string;
  readonly alive: boolean;
  /** Lease of the store that the liveness depends on. */
  readonly lease?: string;
  /** Revision of the last change between alive and not alive. */
  readonly revision: number;
  /** Time of that change. The end of a lease leaves no record, so only servers that saw it know its time. */
  readonly changedAtMs?: number | undefined;
}

export type CatalogTopic = Exclude<
  Topic,
  {
    kind:
      | "kv"
      | "kvPrefix"
      | "kvLease"
      | SessionTopic["kind"]
      | CoordinateTopic["kind"]
      | "events"
      | "queries"
      | "networkPolicies"
      | "acl"
      | "seats";
  }
>;

/** Converts node and service names, which are case-insensitive, to keys. */
export function fold(name: string): string {
  return name.toLowerCase();
}

/** Cached check, valid while node and liveness are these objects. */
export interface LivenessCheck {
  readonly node: NodeEntry;
  readonly liveness: Liveness | undefined;
  readonly check: CheckEntry;
}

export class CatalogState {
  readonly nodes = new Map<string, NodeEntry>();
  /** Caches the list of nodes, which a server reads every two seconds. */
  sortedNodes: readonly NodeEntry[] | undefined;
  readonly nodeNamesById = new Map<string, string>();
  readonly liveness = new Map<string, Liveness>();
  /** Caches the check derived from a node's liveness, so that all its instances share one object. */
  readonly livenessChecks = new Map<string, LivenessCheck>();
  /** Node → id → entry. */
  readonly services = new Map<string, Map<string, ServiceEntry>>();
  readonly checks = new Map<string, Map<string, CheckEntry>>();
  readonly servicesByName = new Map<string, Set<ServiceEntry>>();
  /** Service name → the entries that represent it in a mesh. */
  readonly connectByName = new Map<string, Set<ServiceEntry>>();
  readonly checksByStatus: Readonly<Record<CheckStatus, Set<CheckEntry>>> = {
    passing: new Set(),
    warning: new Set(),
    critical: new Set(),
  };
  readonly nodesByAddress = new Map<Ip, Set<NodeEntry>>();
  readonly servicesByAddress = new Map<Ip, Set<ServiceEntry>>();
  readonly checksByService = new ChecksByService();
  /** Counts only instances whose node exists. */
  readonly serviceTags = new ServiceTags();
  readonly resources = new ResourceIndex();
  /** Instances of the service `consul`, set by ServerState. No other index contains them. */
  serverInstances: readonly ServiceInstance[] = [];
  readonly #mark: (topic: CatalogTopic) => void;

  constructor(mark: (topic: CatalogTopic) => void) {
    this.#mark = mark;
  }

  putNode(node: NodeEntry): void {
    const name = fold(node.name);
    const before = this.nodes.get(name);
    if (before) this.#unlinkNode(name, before);
    else this.#countServicesOf(name, 1);
    this.nodes.set(name, node);
    this.sortedNodes = undefined;
    if (node.id !== "") this.nodeNamesById.set(fold(node.id), name);
    index(this.nodesByAddress, node.address, node);
    this.#nodeChanged(name, before, node);
  }

  deleteNode(nodeName: string): void {
    const name = fold(nodeName);
    const before = this.nodes.get(name);
    if (!before) return;
    this.nodes.delete(name);
    this.sortedNodes = undefined;
    this.#countServicesOf(name, -1);
    this.livenessChecks.delete(name);
    this.#unlinkNode(name, before);
    if (this.liveness.get(name)?.alive === false) this.liveness.delete(name);
    this.#nodeChanged(name, before, undefined);
  }

  setLiveness(liveness: Liveness): void {
    const name = fold(liveness.node);
    const before = this.liveness.get(name);
    if (before?.alive && liveness.alive) this.liveness.set(name, { ...liveness, revision: before.revision });
    if (liveness.alive === (before?.alive ?? false)) return;
    if (liveness.alive || this.nodes.has(name)) this.liveness.set(name, liveness);
    else this.liveness.delete(name);
    this.#livenessChanged(name);
  }

  putService(service: ServiceEntry): void {
    const node = fold(service.node);
    const before = this.services.get(node)?.get(service.id);
    if (before) this.#unlinkService(node, before);
    group(this.services, node).set(service.id, service);
    index(this.servicesByName, fold(service.name), service);
    const destination = connectName(service);
    if (destination !== undefined) index(this.connectByName, destination, service);
    this.resources.put(service);
    if (this.nodes.has(node)) this.serviceTags.count(service, 1);
    const address = ownAddress(service);
    if (address) index(this.servicesByAddress, address, service);
    this.#serviceChanged(node, before, service);
  }

  deleteService(nodeName: string, id: string): void {
    const node = fold(nodeName);
    const before = this.services.get(node)?.get(id);
    if (!before) return;
    this.#unlinkService(node, before);
    ungroup(this.services, node, id);
    this.#serviceChanged(node, before, undefined);
  }

  putCheck(check: CheckEntry): void {
    const node = fold(check.node);
    const before = this.checks.get(node)?.get(check.id);
    if (before) this.#unlinkCheck(node, before);
    group(this.checks, node).set(check.id, check);
    this.checksByStatus[check.status].add(check);
    this.checksByService.add(node, check);
    if (before) this.#checkChanged(node, before);
    this.#checkChanged(node, check);
  }

  deleteCheck(nodeName: string, id: string): void {
    const node = fold(nodeName);
    const before = this.checks.get(node)?.get(id);
    if (!before) return;
    this.#unlinkCheck(node, before);
    ungroup(this.checks, node, id);
    this.#checkChanged(node, before);
  }

  /** Marks every topic that includes the service, after a change of its own address. */
  serviceChanged(name: string): void {
    this.#mark({ kind: "service", name });
    for (const service of this.servicesByName.get(fold(name))?.values() ?? []) {
      this.#instanceChanged(service);
      this.#mark({ kind: "node", name: service.node });
      this.#mark({ kind: "instances" });
    }
  }

  /** Store keys of all entries. */
  *keys(): Generator<string> {
    for (const node of this.nodes.values()) yield nodeKey(node.name);
    for (const services of this.services.values())
      for (const service of services.values()) yield serviceKey(service.node, service.id);
    for (const checks of this.checks.values())
      for (const check of checks.values()) yield checkKey(check.node, check.id);
    for (const { node, alive } of this.liveness.values()) if (alive) yield liveKey(node);
  }

  /** Whether the topic has a subject; if not, its index is that of a tombstone. */
  exists(topic: CatalogTopic): boolean {
    switch (topic.kind) {
      case "service":
        return this.servicesByName.has(fold(topic.name)) || fold(topic.name) === serverService;
      case "connect":
        return this.connectByName.has(fold(topic.name));
      case "serviceChecks":
        return this.servicesByName.has(fold(topic.service));
      case "node":
        return this.nodes.has(fold(topic.name));
      case "nodeChecks":
        return this.nodes.has(fold(topic.node));
      case "address":
        return this.nodesByAddress.has(topic.ip) || this.servicesByAddress.has(topic.ip);
      case "resource":
        return this.resources.has(topic.path);
      case "services":
      case "instances":
      case "nodes":
      case "checks":
        return true;
      default:
        return topic satisfies never;
    }
  }

  #unlinkNode(name: string, node: NodeEntry): void {
    if (this.nodeNamesById.get(fold(node.id)) === name) this.nodeNamesById.delete(fold(node.id));
    ungroup(this.nodesByAddress, node.address, node);
  }

  #unlinkService(node: string, service: ServiceEntry): void {
    ungroup(this.servicesByName, fold(service.name), service);
    const destination = connectName(service);
    if (destination !== undefined) ungroup(this.connectByName, destination, service);
    this.resources.delete(service);
    if (this.nodes.has(node)) this.serviceTags.count(service, -1);
    const address = ownAddress(service);
    if (address) ungroup(this.servicesByAddress, address, service);
  }

  #unlinkCheck(node: string, check: CheckEntry): void {
    this.checksByStatus[check.status].delete(check);
    this.checksByService.delete(node, check);
  }

  #countServicesOf(node: string, change: 1 | -1): void {
    for (const service of this.services.get(node)?.values() ?? []) this.serviceTags.count(service, change);
  }

  #nodeChanged(name: string, before: NodeEntry | undefined, after: NodeEntry | undefined): void {
    this.#mark({ kind: "nodes" });
    if (before) this.#mark({ kind: "address", ip: before.address });
    if (after) this.#mark({ kind: "address", ip: after.address });
    this.#mark({ kind: "checks", state: "warning" });
    for (const service of this.services.get(name)?.values() ?? []) {
      this.#mark({ kind: "services" });
      this.#mark({ kind: "instances" });
      this.#mark({ kind: "serviceChecks", service: service.name });
    }
    this.#livenessChanged(name);
  }

  /** Marks every topic that includes the node's checks. */
  #livenessChanged(name: string): void {
    this.#mark({ kind: "node", name });
    this.#mark({ kind: "nodeChecks", node: name });
    this.#mark({ kind: "checks", state: "any" });
    this.#mark({ kind: "checks", state: "passing" });
    this.#mark({ kind: "checks", state: "critical" });
    const address = this.nodes.get(name)?.address;
    if (address) this.#mark({ kind: "address", ip: address });
    this.#servicesOfNodeChanged(name);
  }

  #servicesOfNodeChanged(node: string): void {
    for (const service of this.services.get(node)?.values() ?? []) this.#instanceChanged(service);
  }

  /** Marks every topic that names the instance. */
  #instanceChanged(service: ServiceEntry): void {
    this.#mark({ kind: "service", name: service.name });
    const destination = connectName(service);
    if (destination !== undefined) this.#mark({ kind: "connect", name: destination });
    for (const path of pathsOf(service).met) this.#mark({ kind: "resource", path });
    const address = ownAddress(service);
    if (address) this.#mark({ kind: "address", ip: address });
  }

  #serviceChanged(node: string, before: ServiceEntry | undefined, after: ServiceEntry | undefined): void {
    this.#mark({ kind: "node", name: node });
    for (const service of [before, after]) if (service) this.#instanceChanged(service);
    if (before?.name !== after?.name) {
      for (const service of [before, after])
        if (service) this.#mark({ kind: "serviceChecks", service: service.name });
    }
    // Lists of services omit container names, so their readers need not wake.
    if ((after ?? before)?.kind === containerNameKind && (before ?? after)?.kind === containerNameKind)
      return;
    this.#mark({ kind: "instances" });
    const sameNames = before && after && before.name === after.name;
    if (!sameNames || before.tags.join("\0") !== after.tags.join("\0")) this.#mark({ kind: "services" });
  }

  #checkChanged(node: string, check: CheckEntry): void {
    this.#mark({ kind: "node", name: node });
    this.#mark({ kind: "nodeChecks", node });
    this.#mark({ kind: "checks", state: "any" });
    this.#mark({ kind: "checks", state: check.status });
    if (check.serviceId === "") {
      this.#servicesOfNodeChanged(node);
      return;
    }
    const service = this.services.get(node)?.get(check.serviceId);
    const name = service?.name ?? check.serviceName;
    this.#mark({ kind: "service", name });
    this.#mark({ kind: "serviceChecks", service: name });
    if (service) this.#instanceChanged(service);
  }
}

/** Returns the service's own IP address, if any. Host names have no reverse entry here. */
function ownAddress(service: ServiceEntry): Ip | undefined {
  return isIp(service.address) ? parseIp(service.address) : undefined;
}

/** Returns the service that the instance represents in a mesh: a proxy's destination, or itself with native support. */
function connectName({ kind, name, proxy, connectNative }: ServiceEntry): string | undefined {
  if (connectNative) return fold(name);
  const destination = kind === "connect-proxy" ? proxy?.["DestinationServiceName"] : undefined;
  return typeof destination === "string" ? fold(destination) : undefined;
}

function index<K, V>(groups: Map<K, Set<V>>, key: K, member: V): void {
  groups.set(key, (groups.get(key) ?? new Set<V>()).add(member));
}

function group<K, V>(groups: Map<K, Map<string, V>>, key: K): Map<string, V> {
  const members = groups.get(key) ?? new Map<string, V>();
  groups.set(key, members);
  return members;
}

function ungroup<K, M>(groups: Map<K, Map<M, unknown> | Set<M>>, key: K, member: M): void {
  const members = groups.get(key);
  members?.delete(member);
  if (members?.size === 0) groups.delete(key);
}
