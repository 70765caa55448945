/**
 * Node, service and check operations of a transaction. Deleting a node deletes its entries, and deleting a service
 * deletes its checks. Only agents write their own fabric nodes.
 */
import { withChangeTime } from "../catalog/change-time.ts";
import { checkConflict } from "../catalog/plan-registration.ts";
import { decodeCheck, decodeNode, decodeService, encodeCheck, encodeNode, encodeService } from "../codec.ts";
import { internalRefusal, isInternal } from "../internal-records.ts";
import {
  checkKey,
  liveKey,
  nodeChecksPrefix,
  nodeCoordinatesPrefix,
  nodeKey,
  nodeServicesPrefix,
  serviceKey,
} from "../keys.ts";
import { type Indexes, livenessCheckId } from "../model.ts";
import type { RegistryReads } from "../reads.ts";
import { sessionCheckRefusal } from "../session/session-checks.ts";
import type { TxnDraft } from "./txn-draft.ts";
import type { Step } from "./txn-kv.ts";
import type { CheckOperation, NodeOperation, ServiceOperation, TxnOutcome } from "./txn-model.ts";

export const missingNode = "Missing node registration";

export function stepNode(registry: RegistryReads, draft: TxnDraft, operation: NodeOperation): Step {
  const { record, verb } = operation;
  const known = registry.node(record.name);
  const key = nodeKey(known?.name ?? record.name);
  const current = draft.see(key, known);
  if (current?.fabric && verb !== "get")
    return {
      refused: `node ${JSON.stringify(record.name)} belongs to the fabric: only its agent changes it`,
    };
  return step(operation, current, `node ${JSON.stringify(record.name)}`, {
    put: () => putChanged(draft, key, current, { ...record, name: current?.name ?? record.name }, encodeNode),
    delete: () => {
      draft.deletePrefix(nodeChecksPrefix(current?.name ?? record.name));
      draft.deletePrefix(nodeServicesPrefix(current?.name ?? record.name));
      draft.deletePrefix(nodeCoordinatesPrefix(current?.name ?? record.name));
      draft.delete(liveKey(current?.name ?? record.name));
      draft.delete(key);
    },
    read: () => {
      const item = draft.get(key);
      return (results) => {
        const found = item(results);
        const node = found && decodeNode(found.value);
        return node ? [{ kind: "node", entry: { ...node, ...indexesOf(found) } }] : [];
      };
    },
  });
}

export function stepService(registry: RegistryReads, draft: TxnDraft, operation: ServiceOperation): Step {
  const { record } = operation;
  const node = seeNode(registry, draft, record.node);
  const name = node ?? record.node;
  const key = serviceKey(name, record.id);
  const current = draft.see(key, registry.serviceOfNode(name, record.id));
  if (operation.verb !== "get" && isInternal(current))
    return { refused: internalRefusal("change service", record.id) };
  if (node === undefined && (operation.verb === "set" || operation.verb === "cas"))
    return { refused: missingNode };
  return step(
    operation,
    current,
    `service ${JSON.stringify(record.id)} on node ${JSON.stringify(record.node)}`,
    {
      put: () => putChanged(draft, key, current, { ...record, node: name }, encodeService),
      delete: () => {
        for (const check of registry.checksOfNode(name, record.id)) draft.delete(checkKey(name, check.id));
        draft.delete(key);
      },
      read: () => {
        const item = draft.get(key);
        return (results) => {
          const found = item(results);
          const service = found && decodeService(found.value);
          return service ? [{ kind: "service", entry: { ...service, ...indexesOf(found) } }] : [];
        };
      },
    },
  );
}

export function stepCheck(
  registry: RegistryReads,
  draft: TxnDraft,
  operation: CheckOperation,
  nowMs: number,
): Step {
  const { record, verb } = operation;
  const node = seeNode(registry, draft, record.node);
  const name = node ?? record.node;
  const key = checkKey(name, record.id);
  const isMade = registry.node(name)?.fabric !== undefined && record.id === livenessCheckId;
  const current = draft.see(key, isMade ? undefined : registry.checkOfNode(name, record.id));
  const writes = verb === "set" || verb === "cas";
  if (writes && isMade)
    return { refused: `check "${livenessCheckId}" of a fabric node is set only by its agent` };
  if (writes && node === undefined) return { refused: missingNode };
  const service = registry.serviceOfNode(name, record.serviceId);
  const known = record.serviceId === "" ? undefined : draft.see(serviceKey(name, record.serviceId), service);
  if (writes && record.serviceId !== "" && !known) return { refused: "Missing service registration" };
  if (writes && isInternal(known))
    return { refused: internalRefusal("add a check to service", record.serviceId) };
  const conflict = writes && (checkConflict(current, record) ?? sessionCheckRefusal(registry, record));
  if (conflict) return { refused: conflict };
  const written = {
    ...withChangeTime(record, current, nowMs),
    node: name,
    ...(known && { serviceName: known.name, serviceTags: known.tags }),
  };
  return step(
    operation,
    current,
    `check ${JSON.stringify(record.id)} on node ${JSON.stringify(record.node)}`,
    {
      put: () => putChanged(draft, key, current, written, encodeCheck),
      delete: () => draft.delete(key),
      read: () => {
        const item = draft.get(key);
        return (results) => {
          const found = item(results);
          const check = found && decodeCheck(found.value);
          return check ? [{ kind: "check", entry: { ...check, ...indexesOf(found) } }] : [];
        };
      },
    },
  );
}

/** Returns the node's name as written in the catalog, at this point of the transaction. */
function seeNode(registry: RegistryReads, draft: TxnDraft, name: string): string | undefined {
  const known = registry.node(name);
  const seen = draft.see(nodeKey(known?.name ?? name), known);
  return seen && (known?.name ?? name);
}

/** Skips a write that would change nothing, so that ModifyIndex stays the same. */
function putChanged<T extends object>(
  draft: TxnDraft,
  key: string,
  current: (T & Indexes) | undefined,
  record: T,
  encode: (record: T) => Uint8Array,
): void {
  const bytes = encode(record);
  if (current === undefined || Buffer.compare(encode(current), bytes) !== 0) draft.put(key, bytes, record);
}

interface Actions {
  put(): void;
  delete(): void;
  read(): (results: Parameters<Exclude<Step, { refused: string }>>[0]) => readonly TxnOutcome[];
}

function step(
  { verb, index }: Pick<NodeOperation, "verb" | "index">,
  current: Indexes | undefined,
  what: string,
  actions: Actions,
): Step {
  switch (verb) {
    case "get":
      return current ? actions.read() : { refused: `${what} doesn't exist` };
    case "cas":
      if (index !== (current?.modifyIndex ?? 0)) return { refused: `failed to set ${what}, index is stale` };
      actions.put();
      return actions.read();
    case "set":
      actions.put();
      return actions.read();
    case "delete-cas":
      if (current && index !== current.modifyIndex)
        return { refused: `failed to delete ${what}, index is stale` };
      if (current) actions.delete();
      return () => [];
    case "delete":
      actions.delete();
      return () => [];
    default:
      return verb satisfies never;
  }
}

function indexesOf(item: { readonly createRevision: number; readonly modRevision: number }): Indexes {
  return { createIndex: item.createRevision, modifyIndex: item.modRevision };
}
