/**
 * Query results computed from the catalog's state. The liveness of a fabric node appears as its `serfHealth` check.
 * That check is created on reading, so that the heartbeats of ten thousand nodes cause no catalog writes.
 */

import type { Ip } from "../../base/addr/index.ts";
import { compareText } from "../../base/text/index.ts";
import {
  type CheckEntry,
  type CheckStatus,
  livenessCheckId,
  type NodeEntry,
  type ServiceEntry,
  type ServiceInstance,
} from "../model.ts";
import { serverService } from "../servers/server-record.ts";
import { type CatalogState, fold } from "./catalog-state.ts";

export function listNodes(state: CatalogState): readonly NodeEntry[] {
  state.sortedNodes ??= [...state.nodes.values()].sort((a, b) => compareText(a.name, b.name));
  return state.sortedNodes;
}

export function findNode(state: CatalogState, nameOrId: string): NodeEntry | undefined {
  const key = fold(nameOrId);
  return state.nodes.get(key) ?? state.nodes.get(state.nodeNamesById.get(key) ?? "");
}

export function tagsByService(state: CatalogState): Map<string, readonly string[]> {
  return state.serviceTags.list(state.serverInstances.length > 0 ? [serverService] : []);
}

export function instancesOf(state: CatalogState, name: string): ServiceInstance[] {
  const key = fold(name);
  const found = instances(state, state.servicesByName.get(key)?.values() ?? []);
  return key === serverService ? found.concat(state.serverInstances).sort(byNodeAndId) : found;
}

export function hasInstance(
  state: CatalogState,
  name: string,
  matches: (service: ServiceEntry) => boolean,
): boolean {
  for (const service of state.servicesByName.get(fold(name)) ?? [])
    if (matches(service) && state.nodes.has(fold(service.node))) return true;
  return false;
}

/** Returns the proxies of the service, and its own instances with native mesh support. */
export function connectInstancesOf(state: CatalogState, name: string): ServiceInstance[] {
  return instances(state, state.connectByName.get(fold(name))?.values() ?? []);
}

export function providersOf(state: CatalogState, needs: readonly string[]): ServiceInstance[] {
  return instances(state, state.resources.providersOf(needs));
}

export function servicesOn(state: CatalogState, node: string): ServiceEntry[] {
  const key = fold(node);
  const servers = state.serverInstances.flatMap(({ service }) => (fold(service.node) === key ? service : []));
  return [...(state.services.get(key)?.values() ?? []), ...servers].sort((a, b) => compareText(a.id, b.id));
}

export function serviceOn(state: CatalogState, node: string, id: string): ServiceEntry | undefined {
  return state.services.get(fold(node))?.get(id);
}

/** Returns all checks on the node, or those with this service id; empty for an unknown node. */
export function checksOn(state: CatalogState, nodeName: string, serviceId?: string): readonly CheckEntry[] {
  const node = state.nodes.get(fold(nodeName));
  if (!node) return [];
  if (serviceId !== undefined) return checksOf(state, node, serviceId);
  const liveness = livenessCheck(state, node);
  const registered = [...(state.checks.get(fold(nodeName))?.values() ?? [])];
  registered.sort((a, b) => compareText(a.id, b.id));
  if (!liveness) return registered;
  return [liveness, ...registered.filter((check) => check.id !== livenessCheckId)];
}

export function checkOn(state: CatalogState, nodeName: string, id: string): CheckEntry | undefined {
  const node = state.nodes.get(fold(nodeName));
  const liveness = node && id === livenessCheckId ? livenessCheck(state, node) : undefined;
  return liveness ?? (node && state.checks.get(fold(nodeName))?.get(id));
}

export function checksOfServiceNamed(state: CatalogState, name: string): CheckEntry[] {
  const found: CheckEntry[] = [];
  for (const { service, checks } of instancesOf(state, name))
    found.push(...checks.filter((check) => check.serviceId === service.id));
  return found;
}

export function checksWithStatus(state: CatalogState, status: CheckStatus | "any"): CheckEntry[] {
  const found: CheckEntry[] = [];
  const statuses: readonly CheckStatus[] = status === "any" ? ["passing", "warning", "critical"] : [status];
  for (const one of statuses) {
    for (const check of state.checksByStatus[one].values()) {
      const node = state.nodes.get(fold(check.node));
      if (node && !(node.fabric && check.id === livenessCheckId)) found.push(check);
    }
  }
  for (const node of state.nodes.values()) {
    const liveness = livenessCheck(state, node);
    if (liveness && statuses.includes(liveness.status)) found.push(liveness);
  }
  return found.sort((a, b) => compareText(a.node, b.node) || compareText(a.id, b.id));
}

export function entriesAt(
  state: CatalogState,
  ip: Ip,
): { nodes: readonly NodeEntry[]; services: readonly ServiceInstance[] } {
  const nodes = [...(state.nodesByAddress.get(ip) ?? [])].filter(({ fabric }) => !fabric?.isDisplaced);
  nodes.sort((a, b) => compareText(a.name, b.name));
  return { nodes, services: instances(state, state.servicesByAddress.get(ip)?.values() ?? []) };
}

function instances(state: CatalogState, services: Iterable<ServiceEntry>): ServiceInstance[] {
  const found: ServiceInstance[] = [];
  for (const service of services) {
    const node = state.nodes.get(fold(service.node));
    if (node) found.push({ node, service, checks: checksOfInstance(state, node, service) });
  }
  return found.sort(byNodeAndId);
}

function checksOfInstance(state: CatalogState, node: NodeEntry, service: ServiceEntry): CheckEntry[] {
  return checksOf(state, node, "").concat(checksOf(state, node, service.id));
}

/** Returns several instances of one node, by id. */
export function instancesOn(
  state: CatalogState,
  nodeName: string,
  ids: ReadonlySet<string>,
): ReadonlyMap<string, ServiceInstance> {
  const found = new Map<string, ServiceInstance>();
  const node = state.nodes.get(fold(nodeName));
  if (!node) return found;
  for (const id of ids) {
    const service = serviceOn(state, nodeName, id);
    if (service) found.set(id, { node, service, checks: checksOfInstance(state, node, service) });
  }
  return found;
}

/** The service id "" stands for the node itself. Its liveness replaces a registered check with the same id. */
function checksOf(state: CatalogState, node: NodeEntry, serviceId: string): readonly CheckEntry[] {
  const registered = state.checksByService.of(fold(node.name), serviceId);
  if (!node.fabric) return registered;
  const others = registered.filter(({ id }) => id !== livenessCheckId);
  const liveness = serviceId === "" && livenessCheck(state, node);
  return liveness ? [liveness, ...others] : others;
}

/** Returns the check derived from a fabric node's liveness; undefined for a node outside the fabric. */
export function livenessCheck(state: CatalogState, node: NodeEntry): CheckEntry | undefined {
  if (!node.fabric) return undefined;
  const key = fold(node.name);
  const liveness = state.liveness.get(key);
  const cached = state.livenessChecks.get(key);
  if (cached?.node === node && cached.liveness === liveness) return cached.check;
  const { alive = false, revision = 0, changedAtMs } = liveness ?? {};
  const check = {
    ...derivedLivenessCheck(node, alive, revision),
    ...(changedAtMs !== undefined && { changedAtMs }),
  };
  if (state.nodes.get(key) === node) state.livenessChecks.set(key, { node, liveness, check });
  return check;
}

export function derivedLivenessCheck(node: NodeEntry, alive: boolean, revision: number): CheckEntry {
  return {
    node: node.name,
    id: livenessCheckId,
    name: "Serf Health Status",
    status: alive ? "passing" : "critical",
    notes: "",
    output: alive ? "Agent alive and reachable" : "Agent not live or unreachable",
    serviceId: "",
    serviceName: "",
    serviceTags: [],
    type: "",
    interval: "",
    timeout: "",
    createIndex: node.createIndex,
    modifyIndex: Math.max(revision, node.createIndex),
  };
}

export function countEntries(state: CatalogState): Readonly<Record<"nodes" | "services" | "checks", number>> {
  return { nodes: state.nodes.size, services: countAll(state.services), checks: countAll(state.checks) };
}

function countAll(groups: ReadonlyMap<string, ReadonlyMap<string, unknown>>): number {
  let count = 0;
  for (const members of groups.values()) count += members.size;
  return count;
}

function byNodeAndId(a: ServiceInstance, b: ServiceInstance): number {
  return compareText(a.node.name, b.node.name) || compareText(a.service.id, b.service.id);
}
