/**
 * The rights that a transaction needs. They depend on the entries that it would replace, so the writer has them checked
 * before each attempt, against the state from which it plans that attempt.
 */
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import {
  canonicalNodeName,
  catalogNodeName,
  type NodeRecord,
  type RegistryReads,
  type Rights,
  type Subject,
  subjectsOfCheck,
  subjectsOfService,
  type TxnOperation,
} from "../../registry/index.ts";

type CatalogOperation = Exclude<TxnOperation, { kind: "kv" }>;

/** @throws REGISTRY_PERMISSION_DENIED, with the index of the operation as `at` */
export function assertTxn(
  operations: readonly TxnOperation[],
  registry: RegistryReads,
  rights: Rights,
): void {
  operations.forEach((operation, at) => {
    try {
      if (operation.kind === "kv") assertKeyOperation(operation, rights);
      else
        rights.assertAll(
          subjectsOf(operation, operations.slice(0, at), registry),
          operation.verb === "get" ? "read" : "write",
        );
    } catch (error) {
      if (!isFabricError(error, "REGISTRY_PERMISSION_DENIED")) throw error;
      throw new FabricError(error.code, error.message, { details: { ...error.details, at } });
    }
  });
}

function subjectsOf(
  operation: CatalogOperation,
  earlier: readonly TxnOperation[],
  registry: RegistryReads,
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
      const services = registry.servicesOfNode(node);
      if (!isPut(operation) && existing) return [...toRead, ...subjectsOfCheck(existing, services)];
      const added = earlier.flatMap((other) =>
        other.kind === "service" && isPut(other) && nodeOf(other, registry) === node ? [other.record] : [],
      );
      const replaced = existing ? subjectsOfCheck(existing, services) : [];
      return [...toRead, ...replaced, ...subjectsOfCheck(record, [...services, ...added])];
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
  const shown = ({ name, id, address, datacenter, meta, taggedAddresses }: NodeRecord) =>
    JSON.stringify([
      canonicalNodeName(name),
      id,
      address,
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
