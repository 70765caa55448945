/**
 * Translates a transaction of the contract into one of etcd, and etcd's response back.
 *
 * etcd refuses to write a key twice in one transaction, and to put a key that it also deletes. Such a branch is
 * simulated: the transaction first reads everything that it touches, then writes the net effect. From the values read,
 * the pure core computes the result of each operation. All of this is one etcd transaction, so it is atomic.
 */
import { create } from "@bufbuild/protobuf";
import { defaultStoreLimits } from "../core/limits.ts";
import { applyTxn, isReadOnly, restoreState } from "../core/state.ts";
import type { Compare, Operation, OperationResult, StoreItem, Txn } from "../store.ts";
import type { Keyspace } from "./keyspace.ts";
import { netWrites } from "./net-writes.ts";
import {
  CompareSchema,
  type RequestOp,
  RequestOpSchema,
  type ResponseOp,
  type TxnRequest,
  TxnRequestSchema,
  type Compare as WireCompare,
} from "./proto/gen/etcd_pb.ts";

export interface PlannedTxn {
  readonly request: TxnRequest;
  /** Returns undefined when a replacement was in progress and nothing was written. */
  answer(
    succeeded: boolean,
    responses: readonly ResponseOp[],
    revision: number,
  ): readonly OperationResult[] | undefined;
}

interface Branch {
  readonly requests: RequestOp[];
  answer(responses: readonly ResponseOp[], revision: number): readonly OperationResult[];
}

export function planTxn(space: Keyspace, txn: Txn): PlannedTxn {
  const success = planBranch(space, txn.success);
  const failure = planBranch(space, txn.failure ?? []);
  // etcd answers a transaction without operations from one member alone (`isTxnSerializable`), and that member may lag.
  const isEmpty = success.requests.length + failure.requests.length === 0;
  return {
    request: create(TxnRequestSchema, {
      compare: (txn.compare ?? []).map((compare) => wireCompare(space.key(compare.key), compare)),
      success: isEmpty ? [rangeRequest({ key: space.storeKey })] : success.requests,
      failure: failure.requests,
    }),
    answer: (succeeded, responses, revision) => (succeeded ? success : failure).answer(responses, revision),
  };
}

/**
 * Guards the transaction against a replacement in progress (restore/). The marker adds one comparison, and one read in
 * the failure branch. The transaction is not nested in another one, because etcd accepts one operation less in a nested
 * transaction and did not count its size against the quota before 3.5.33. Only a failure branch that writes needs a
 * nested transaction for its own guard.
 */
export function guardedTxn(space: Keyspace, txn: Txn): PlannedTxn {
  const { request, answer } = planTxn(space, txn);
  const { compare, success, failure } = request;
  const noMarker = wireCompare(space.restoreKey, { exists: false });
  const marker = rangeRequest({ key: space.restoreKey });
  const isNested = !isReadOnly({ success: txn.failure ?? [] });
  const guarded = create(TxnRequestSchema, { compare: [noMarker], success: failure });
  const nested = create(RequestOpSchema, { request: { case: "requestTxn", value: guarded } });
  return {
    request: create(TxnRequestSchema, {
      compare: [noMarker, ...compare],
      success,
      failure: [marker, ...(isNested ? [nested] : failure)],
    }),
    answer: (succeeded, responses, revision) => {
      if (succeeded) return answer(true, responses, revision);
      const [found, ...others] = responses;
      if (found?.response.case === "responseRange" && found.response.value.kvs.length > 0) return undefined;
      const [inner] = others;
      const own =
        isNested && inner?.response.case === "responseTxn" ? inner.response.value.responses : others;
      return answer(false, own, revision);
    },
  };
}

/** Returns true when etcd changed something. */
export function wrote(responses: readonly ResponseOp[]): boolean {
  return responses.some(
    ({ response }) =>
      response.case === "responsePut" ||
      (response.case === "responseDeleteRange" && response.value.deleted > 0n) ||
      (response.case === "responseTxn" && wrote(response.value.responses)),
  );
}

/** Converts the contract's lease id. etcd's ids start at 1, so an invalid id becomes one that never exists. */
export function leaseNumber(lease: string): bigint {
  return /^[1-9]\d{0,18}$/.test(lease) ? BigInt.asIntN(64, BigInt(lease)) : -1n;
}

const equal = 0;
const notEqual = 3;
const target = { createRevision: 1, modRevision: 2, value: 3 } as const;

type Condition = Compare extends infer Each ? (Each extends Compare ? Omit<Each, "key"> : never) : never;

export function wireCompare(key: Uint8Array, compare: Condition): WireCompare {
  if ("exists" in compare) {
    return create(CompareSchema, {
      key,
      result: compare.exists ? notEqual : equal,
      target: target.createRevision,
      targetUnion: { case: "createRevision", value: 0n },
    });
  }
  if ("value" in compare) {
    return create(CompareSchema, {
      key,
      result: equal,
      target: target.value,
      targetUnion: { case: "value", value: new Uint8Array(compare.value) },
    });
  }
  const [field, revision] =
    "modRevision" in compare
      ? (["modRevision", compare.modRevision] as const)
      : (["createRevision", compare.createRevision] as const);
  return create(CompareSchema, {
    key,
    result: equal,
    target: target[field],
    targetUnion: { case: field, value: BigInt(revision) },
  });
}

function planBranch(space: Keyspace, operations: readonly Operation[]): Branch {
  return writesTwice(operations) ? simulated(space, operations) : plain(space, operations);
}

function writesTwice(operations: readonly Operation[]): boolean {
  const puts = operations.flatMap((operation) => (operation.op === "put" ? [operation.key] : []));
  const unique = new Set(puts);
  if (unique.size < puts.length) return true;
  return operations.some((operation) => {
    if (operation.op === "delete") return unique.has(operation.key);
    return operation.op === "deletePrefix" && puts.some((key) => key.startsWith(operation.prefix));
  });
}

function plain(space: Keyspace, operations: readonly Operation[]): Branch {
  return {
    requests: operations.map((operation) => {
      switch (operation.op) {
        case "put":
          return putRequest(
            space.key(operation.key),
            operation.value,
            operation.lease,
            operation.returnsPrevious,
          );
        case "delete":
          return deleteRequest({ key: space.key(operation.key) });
        case "deletePrefix":
          return deleteRequest(space.range(operation.prefix));
        case "get":
          return rangeRequest({ key: space.key(operation.key) });
        case "range":
          return rangeRequest(space.range(operation.prefix), operation.limit);
        default:
          return operation satisfies never;
      }
    }),
    answer: (responses) =>
      operations.map((operation, index) => plainResult(space, operation, responses[index])),
  };
}

function plainResult(space: Keyspace, { op }: Operation, answer: ResponseOp | undefined): OperationResult {
  const response = answer?.response;
  if (op === "put") {
    const previous = response?.case === "responsePut" ? response.value.prevKv : undefined;
    return previous ? { op, previous: space.item(previous) } : { op };
  }
  if (op === "delete" || op === "deletePrefix")
    return { op, deleted: response?.case === "responseDeleteRange" ? Number(response.value.deleted) : 0 };
  const items = itemsOf(space, answer);
  if (op === "range") return { op, items };
  return items[0] ? { op, item: items[0] } : { op };
}

function simulated(space: Keyspace, operations: readonly Operation[]): Branch {
  const prefixes = outermost(
    operations.flatMap((operation) => ("prefix" in operation ? [operation.prefix] : [])),
  );
  const keys = new Set(operations.flatMap((operation) => ("key" in operation ? [operation.key] : [])));
  for (const key of keys) if (prefixes.some((prefix) => key.startsWith(prefix))) keys.delete(key);
  const reads = [
    ...prefixes.map((prefix) => rangeRequest(space.range(prefix))),
    ...[...keys].map((key) => rangeRequest({ key: space.key(key) })),
  ];
  const { deletes, puts } = netWrites(space, operations);
  const leases = new Set(puts.flatMap(({ lease }) => lease ?? []));
  return {
    requests: [
      ...reads,
      ...deletes.map((range) => deleteRequest(range)),
      ...puts.map(({ key, value, lease }) => putRequest(space.key(key), value, lease)),
    ],
    answer: (responses, revision) => {
      const found = responses.slice(0, reads.length).flatMap((answer) => itemsOf(space, answer));
      // Writes that cancel each other create no revision, but a read between them sees the next one.
      const before = restoreState(
        wrote(responses) ? revision - 1 : revision,
        [...leases].map((id) => ({ id, ttlMs: 0 })),
        found,
      );
      return applyTxn(before, { success: operations }, { ...defaultStoreLimits, totalBytesMax: Infinity })
        .result.results;
    },
  };
}

/** Prefixes that no other prefix covers. */
function outermost(prefixes: readonly string[]): readonly string[] {
  const unique = [...new Set(prefixes)];
  return unique.filter((prefix) => !unique.some((other) => other !== prefix && prefix.startsWith(other)));
}

function itemsOf(space: Keyspace, answer: ResponseOp | undefined): StoreItem[] {
  const response = answer?.response;
  return response?.case === "responseRange" ? response.value.kvs.map((kv) => space.item(kv)) : [];
}

interface Span {
  readonly key: Uint8Array;
  readonly rangeEnd?: Uint8Array;
}

function rangeRequest({ key, rangeEnd = new Uint8Array(0) }: Span, limit?: number): RequestOp {
  // For etcd, zero means no limit; in the contract it means no items.
  const span = limit === 0 ? { key, rangeEnd: key } : { key, rangeEnd };
  const value = { ...span, limit: BigInt(limit ?? 0) };
  return create(RequestOpSchema, { request: { case: "requestRange", value } });
}

export function nestedRequest(success: RequestOp[]): RequestOp {
  return create(RequestOpSchema, { request: { case: "requestTxn", value: { success } } });
}

export function deleteRequest({ key, rangeEnd = new Uint8Array(0) }: Span): RequestOp {
  return create(RequestOpSchema, { request: { case: "requestDeleteRange", value: { key, rangeEnd } } });
}

export function putRequest(key: Uint8Array, value: Uint8Array, lease?: string, prevKv = false): RequestOp {
  const put = {
    key,
    // A small copy comes from the pool of buffers, which is much cheaper than an array of its own.
    value: Buffer.from(value),
    lease: lease === undefined ? 0n : leaseNumber(lease),
    prevKv,
  };
  return create(RequestOpSchema, { request: { case: "requestPut", value: put } });
}
