/** Answers the reads of a transaction from the registry's memory, in the form in which the store would. */
import type { Operation, OperationResult, StoreItem } from "../../store/index.ts";
import { encodeCheck, encodeNode, encodeService } from "../codec.ts";
import { parseKey } from "../keys.ts";
import { encodeKv } from "../kv/kv-codec.ts";
import type { Indexes } from "../model.ts";
import type { RegistryReads } from "../reads.ts";
import type { TxnOperation } from "./txn-model.ts";

export function isReadOnlyTxn(operations: readonly TxnOperation[]): boolean {
  return operations.every(({ verb }) => verb.startsWith("get") || verb.startsWith("check-"));
}

/** `read` is a `get`. */
export function readFromMemory(registry: RegistryReads, read: Operation): OperationResult {
  const item = "key" in read ? find(registry, read.key) : undefined;
  return { op: "get", ...(item && { item }) };
}

function find(registry: RegistryReads, key: string): StoreItem | undefined {
  const parts = parseKey(key);
  if (parts?.kind === "kv") return itemOf(key, registry.kv(parts.key), encodeKv);
  if (parts?.kind === "node") return itemOf(key, registry.node(parts.node), encodeNode);
  if (parts?.kind === "service")
    return itemOf(key, registry.serviceOfNode(parts.node, parts.id), encodeService);
  if (parts?.kind === "check") return itemOf(key, registry.checkOfNode(parts.node, parts.id), encodeCheck);
  return undefined;
}

function itemOf<Entry extends Indexes>(
  key: string,
  entry: Entry | undefined,
  encode: (entry: Entry) => Uint8Array,
): StoreItem | undefined {
  if (!entry) return undefined;
  const { createIndex: createRevision, modifyIndex: modRevision } = entry;
  return { key, value: encode(entry), createRevision, modRevision, version: 1 };
}
