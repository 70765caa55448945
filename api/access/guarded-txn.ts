/**
 * The rights that a transaction needs. They depend on the entries that it would replace, so the writer has them checked
 * before each attempt, against the state from which it plans that attempt.
 */
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import {
  assertTenantRegistrations,
  canonicalNodeName,
  catalogNodeName,
  type Growth,
  type NodeRecord,
  type RegistryReads,
  type Rights,
  type Subject,
  serverService,
  serviceMaintenancePrefix,
  subjectsOfCheck,
  subjectsOfService,
  type TxnOperation,
} from "../../registry/index.ts";
import { assertIdOfTenant, isAbsentFor } from "./tenant-ids.ts";

type CatalogOperation = Exclude<TxnOperation, { kind: "kv" }>;

/** @throws REGISTRY_PERMISSION_DENIED, with the index of the operation as `at`; TENANT_BOUNDARY, TENANT_QUOTA */
export function assertTxn(
  operations: readonly TxnOperation[],
  registry: RegistryReads,
  rights: Rights,
): void {
  operations.forEach((operation, at) => {
    try {
      if (operation.kind === "kv") assertKeyOperation(operation, rights);
      else {
        if (rights.isConfined) assertIds(operation, registry, rights);
        rights.assertAll(
          subjectsOf(operation, operations.slice(0, at), registry, rights),
          operation.verb === "get" ? "read" : "write",
        );
      }
    } catch (error) {
      if (!isFabricError(error, "REGISTRY_PERMISSION_DENIED")) throw error;
      throw new FabricError(error.code, error.message, { details: { ...error.details, at } });
    }
  });
  if (rights.tenant !== undefined)
    assertTenantRegistrations(registry, rights.tenant, writesOf(operations, registry));
}

/** Leaves out the services of others, which the token may not write, so that it cannot delay their owners. */
export function growthOfTxn(
  operations: readonly TxnOperation[],
  registry: RegistryReads,
  { tenant }: Rights,
): Growth {
  const { services, checks } = writesOf(operations, registry);
  return {
    tenant,
    checks,
    services: services.filter(({ name }) => registry.tenancy.ofName(name) === tenant),
  };
}

/** Precedes the check of rights, whose refusal would name the service that has the ID. */
function assertIds(operation: CatalogOperation, registry: RegistryReads, rights: Rights): void {
  if (operation.kind === "node") return;
  const node = nodeOf(operation, registry);
  const assertService = (id: string) =>
    assertIdOfTenant(rights, registry.tenancy, id, registry.serviceOfNode(node, id)?.name);
  const { id } = operation.record;
  if (operation.kind === "service") {
    const { name } = operation.record;
    // The default ID is the name, so the advice about the name is the useful one.
    if (isPut(operation) && isAbsentFor(rights, name)) throw rights.denied("service", name, "write");
    assertService(id);
    return;
  }
  assertIdOfTenant(rights, registry.tenancy, id, registry.checkOfNode(node, id)?.serviceName);
  if (operation.record.serviceId !== "") assertService(operation.record.serviceId);
  if (id.startsWith(serviceMaintenancePrefix)) assertService(id.slice(serviceMaintenancePrefix.length));
}

function writesOf(operations: readonly TxnOperation[], registry: RegistryReads) {
  const services = operations.filter((each) => each.kind === "service");
  const recordOf = (each: (typeof services)[number]) => ({ ...each.record, node: nodeOf(each, registry) });
  return {
    services: services.filter(isPut).map(recordOf),
    removed: services.filter(({ verb }) => verb.startsWith("delete")).map(recordOf),
    checks: operations.flatMap((each) =>
      each.kind === "check" && isPut(each) ? { ...each.record, node: nodeOf(each, registry) } : [],
    ),
  };
}

function subjectsOf(
  operation: CatalogOperation,
  earlier: readonly TxnOperation[],
  registry: RegistryReads,
  rights: Rights,
): Subject[] {
  const node = nodeOf(operation, registry);
  const itself: Subject = { resource: "node", name: node };
  const toRead = operation.verb === "get" ? [itself] : [];
  switch (operation.kind) {
    case "node": {
      const { verb, record } = operation;
      if (verb === "set" && isUnchanged(registry.node(node), record)) return [];
      // A node that takes the id of another one receives the requests that name this id.
      const displaced = isPut(operation) ? registry.node(record.id) : undefined;
      return displaced ? [itself, { resource: "node", name: displaced.name }] : [itself];
    }
    case "service": {
      const { record } = operation;
      const existing = registry.serviceOfNode(node, record.id);
      if (isPut(operation)) return subjectsOfService(record, existing);
      return [...toRead, { resource: "service", name: (existing ?? record).name }];
    }
    case "check": {
      const record = { ...operation.record, node };
      const existing = registry.checkOfNode(node, record.id);
      // Only the list has the generated instance of a server.
      const services = (id: string) =>
        id === serverService
          ? registry.servicesOfNode(node).find((each) => each.id === id)
          : registry.serviceOfNode(node, id);
      if (!isPut(operation) && existing) return [...toRead, ...subjectsOfCheck(existing, services)];
      // A client deregisters a check again after its service, and a tenant has no right over the node.
      if (!isPut(operation) && rights.tenant !== undefined) return toRead;
      const added = earlier.flatMap((other) =>
        other.kind === "service" && isPut(other) && nodeOf(other, registry) === node ? [other.record] : [],
      );
      const replaced = existing ? subjectsOfCheck(existing, services) : [];
      return [...toRead, ...replaced, ...subjectsOfCheck(record, services, added)];
    }
    default:
      return operation satisfies never;
  }
}

function nodeOf({ kind, record }: CatalogOperation, registry: RegistryReads): string {
  return catalogNodeName(registry, kind === "node" ? record.name : record.node);
}

function isPut({ verb }: CatalogOperation): boolean {
  return verb === "set" || verb === "cas";
}

/** Registering a service below an existing, unchanged node requires no right over the node. */
function isUnchanged(existing: NodeRecord | undefined, record: NodeRecord): boolean {
  const shown = ({ name, id, address, hostName, datacenter, meta, taggedAddresses }: NodeRecord) =>
    JSON.stringify([
      canonicalNodeName(name),
      id,
      address,
      hostName,
      datacenter,
      Object.entries(meta).sort(),
      Object.entries(taggedAddresses).sort(),
    ]);
  return existing !== undefined && shown(existing) === shown(record);
}

function assertKeyOperation({ verb, key }: Extract<TxnOperation, { kind: "kv" }>, rights: Rights): void {
  switch (verb) {
    case "get":
    case "get-or-empty":
    case "check-index":
    case "check-session":
    case "check-not-exists":
      rights.assert("key", key, "read");
      return;
    case "get-tree":
      if (!rights.allowsReadingUnder(key)) throw rights.denied("key", key, "list");
      return;
    case "delete-tree":
      if (!rights.allowsWritingUnder(key)) throw rights.denied("key", key, "write");
      return;
    case "set":
    case "delete":
    case "delete-cas":
    case "cas":
    case "lock":
    case "unlock":
      rights.assert("key", key, "write");
      return;
    default:
      verb satisfies never;
  }
}
