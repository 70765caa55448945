/**
 * Decides which node or service a request means. The catalog finds a node by its name in any case and by its id, and a
 * registration replaces the entry with its id, whatever name the request gives. Rights and trust therefore apply to the
 * results of these functions, never to the text of a request. Keys need no such step: they are compared byte by byte.
 */
import { FabricError } from "../../base/errors/index.ts";
import {
  type CheckRecord,
  nodeMaintenanceCheck,
  type ServiceRecord,
  serviceMaintenancePrefix,
} from "../model.ts";
import type { RegistryReads } from "../reads.ts";
import { comparedName } from "./rule.ts";

/** A node or service, named as in rules. */
export interface Subject {
  readonly resource: "node" | "service";
  readonly name: string;
}

/** Returns the name under which a write reaches the catalog. */
export function catalogNodeName(registry: Pick<RegistryReads, "node">, nameOrId: string): string {
  return registry.node(nameOrId)?.name ?? nameOrId;
}

/** Returns the spelling of agents and their certificates. */
export function canonicalNodeName(name: string): string {
  return comparedName("node", name);
}

/**
 * Returns the name of the agent that an operator means, which need not have joined yet. Ids of external nodes do not
 * count, because any client that registers such a node chooses its id.
 * @throws REGISTRY_INVALID if several nodes have the id, as after a node was renamed
 */
export function fabricNodeName(registry: Pick<RegistryReads, "nodes">, nameOrId: string): string {
  const canonical = canonicalNodeName(nameOrId);
  const nodes = registry.nodes().filter(({ fabric }) => fabric !== undefined);
  const named = nodes.find(({ name }) => canonicalNodeName(name) === canonical);
  if (named) return named.name;
  const names = nodes.filter(({ id }) => id === canonical).map(({ name }) => name);
  if (names.length <= 1) return names[0] ?? canonical;
  throw new FabricError(
    "REGISTRY_INVALID",
    `find node ${canonical}: ${names.join(" and ")} have this id; use a name`,
  );
}

/** Returns the services that a registration affects: its own, the one that it replaces, and a proxy's destination. */
export function subjectsOfService(
  { name, proxy }: Pick<ServiceRecord, "name" | "proxy">,
  replaced: Pick<ServiceRecord, "name"> | undefined,
): Subject[] {
  return [name, replaced?.name, proxy?.["DestinationServiceName"]].flatMap((each) =>
    typeof each === "string" && each !== "" ? [{ resource: "service", name: each }] : [],
  );
}

/**
 * Returns the owners of a check: its service, or else its node. The id of a maintenance check names an owner too, because
 * a check with that id prevents the real one.
 * @param registered finds a service of the check's node
 * @param added the services that the same request registers there
 */
export function subjectsOfCheck(
  { node, id, serviceId }: Pick<CheckRecord, "node" | "id" | "serviceId">,
  registered: (id: string) => Pick<ServiceRecord, "name"> | undefined,
  added: readonly Pick<ServiceRecord, "id" | "name">[] = [],
): Subject[] {
  const ownerIds = [serviceId];
  if (id === nodeMaintenanceCheck) ownerIds.push("");
  if (id.startsWith(serviceMaintenancePrefix)) ownerIds.push(id.slice(serviceMaintenancePrefix.length));
  return ownerIds.flatMap((ownerId): Subject[] => {
    const owners = [registered(ownerId) ?? [], added.filter((service) => service.id === ownerId)].flat();
    if (owners.length === 0) return [{ resource: "node", name: node }];
    return owners.map(({ name }) => ({ resource: "service", name }));
  });
}
