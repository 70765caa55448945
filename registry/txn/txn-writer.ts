/**
 * Runs transactions. Each is planned against the registry in memory and committed on condition that the entries it
 * read are unchanged; otherwise it is planned again. A refusal is returned only by a registry that has caught up with
 * the store.
 */
import type { Clock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { tenantOfKey } from "../../base/tenancy/index.ts";
import { again, type OperationResult, retry, type Store } from "../../store/index.ts";
import { assertKey, assertRoom, assertValue } from "../kv/kv-writer.ts";
import { assertDeletable, assertReadable } from "../kv/large-trees.ts";
import type { RegistryReads } from "../reads.ts";
import { assertNotMisplaced } from "../tenancy/misplaced-services.ts";
import { contention } from "../transaction.ts";
import { stepCheck, stepNode, stepService } from "./txn-catalog.ts";
import { TxnDraft } from "./txn-draft.ts";
import { type Step, stepKv } from "./txn-kv.ts";
import { isReadOnlyTxn, readFromMemory } from "./txn-memory.ts";
import { type TxnAnswer, type TxnError, type TxnOperation, txnOperationsMax } from "./txn-model.ts";

export class TxnWriter {
  readonly #store: Store;
  readonly #registry: RegistryReads;
  readonly #clock: Clock;
  readonly #valueBytesMax: number;

  constructor(store: Store, registry: RegistryReads, clock: Clock, valueBytesMax: number) {
    this.#clock = clock;
    this.#valueBytesMax = valueBytesMax;
    this.#store = store;
    this.#registry = registry;
  }

  /** @throws REGISTRY_TXN_TOO_LARGE, REGISTRY_KEY_INVALID, REGISTRY_VALUE_TOO_LARGE, REGISTRY_CONTENDED, STORE_LIMIT */
  async run(operations: readonly TxnOperation[], authorize?: () => void): Promise<TxnAnswer> {
    assertAcceptable(operations, this.#valueBytesMax);
    const trees = treesOf(operations, "get-tree");
    if (trees.length > 0 && isReadOnlyTxn(operations)) {
      await this.#registry.barrier();
      return this.read(operations, authorize);
    }
    let isSure = false;
    return retry<TxnAnswer>(contention(`run a transaction of ${operations.length} operations`), async () => {
      // The rights come first, because the error of a limit tells how much is stored.
      authorize?.();
      assertNotMisplaced(this.#registry, operations);
      assertRoom(this.#registry, operations.flatMap(valueWritten));
      assertDeletable(this.#registry, treesOf(operations, "delete-tree"));
      assertReadable(this.#registry, trees, "store");
      const { txn, errors, outcomesOf } = plan(this.#registry, operations, this.#clock.wallMs());
      if (errors.length > 0) {
        if (isSure) return { revision: this.#registry.index, outcomes: [], errors };
        await this.#registry.barrier();
        isSure = true;
        return again;
      }
      const { revision, succeeded, results } = await this.#store.txn(txn);
      if (succeeded) return { revision, outcomes: outcomesOf(results, revision), errors: [] };
      await this.#registry.applied(revision);
      isSure = true;
      return again;
    });
  }

  /**
   * Returns the keys of tenants to which a transaction gives a value. It checks the rights for them, so that a request
   * cannot hold the quota of a tenant whose keys it may not write. @throws as `run`
   */
  keysOfTenants(operations: readonly TxnOperation[], authorize?: () => void) {
    const { tenants } = this.#registry.acl;
    const keys = operations.flatMap(valueWritten).filter(({ key }) => tenantOfKey(key, tenants));
    if (keys.length === 0) return keys;
    assertAcceptable(operations, this.#valueBytesMax);
    authorize?.();
    return keys;
  }

  /** Answers a transaction without writes from memory. @throws REGISTRY_TXN_TOO_LARGE, REGISTRY_KEY_INVALID */
  read(operations: readonly TxnOperation[], authorize?: () => void): TxnAnswer {
    assertAcceptable(operations, this.#valueBytesMax);
    authorize?.();
    const registry = this.#registry;
    assertReadable(registry, treesOf(operations, "get-tree"), "memory");
    const { txn, errors, outcomesOf } = plan(registry, operations, this.#clock.wallMs());
    if (errors.length > 0) return { revision: registry.index, outcomes: [], errors };
    const results = txn.success.map((read) => readFromMemory(registry, read));
    return { revision: registry.index, outcomes: outcomesOf(results, registry.index), errors };
  }
}

function valueWritten(operation: TxnOperation) {
  return operation.kind === "kv" && ["set", "cas", "lock", "unlock"].includes(operation.verb)
    ? [operation]
    : [];
}

function treesOf(operations: readonly TxnOperation[], verb: "get-tree" | "delete-tree"): readonly string[] {
  return operations.flatMap((each) => (each.kind === "kv" && each.verb === verb ? each.key : []));
}

function plan(registry: RegistryReads, operations: readonly TxnOperation[], nowMs: number) {
  const draft = new TxnDraft(isReadOnlyTxn(operations));
  const steps = operations.map((operation) => planStep(registry, draft, operation, nowMs));
  return {
    txn: draft.txn(),
    errors: steps.flatMap((step, at): TxnError[] => ("refused" in step ? [{ at, what: step.refused }] : [])),
    outcomesOf: (results: readonly OperationResult[], revision: number) =>
      steps.flatMap((step) => ("refused" in step ? [] : step(results, revision))),
  };
}

function planStep(registry: RegistryReads, draft: TxnDraft, operation: TxnOperation, nowMs: number): Step {
  switch (operation.kind) {
    case "kv":
      return stepKv(registry, draft, operation);
    case "node":
      return stepNode(registry, draft, operation);
    case "service":
      return stepService(registry, draft, operation);
    case "check":
      return stepCheck(registry, draft, operation, nowMs);
    default:
      return operation satisfies never;
  }
}

function assertAcceptable(operations: readonly TxnOperation[], valueBytesMax: number): void {
  if (operations.length > txnOperationsMax) {
    throw new FabricError(
      "REGISTRY_TXN_TOO_LARGE",
      `Transaction contains too many operations (${operations.length} > ${txnOperationsMax})`,
      { details: { limit: "txnOperationsMax", max: txnOperationsMax } },
    );
  }
  for (const operation of operations) {
    if (operation.kind !== "kv") continue;
    const isTree = operation.verb === "get-tree" || operation.verb === "delete-tree";
    if (!isTree || operation.key !== "") assertKey(operation.key);
    assertValue(operation.key, operation.value, valueBytesMax);
  }
}
