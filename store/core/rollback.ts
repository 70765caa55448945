/**
 * An engine that is restored from a backup goes back in time: later writes are lost, and their revisions are used
 * again. Heddle treats it as another store with a new id, so that no client takes its old address plan for the current
 * one.
 */
import { FabricError } from "../../base/errors/index.ts";

/** Options for an engine that may be rolled back. */
export interface RollbackOptions {
  /** Keys that are put in the transaction that gives the store its new id, so that both become visible together. */
  readonly marks: () => readonly { readonly key: string; readonly value: Uint8Array }[];
  /** Called with the reason why an etcd counts as rolled back, because a recovery follows and operators will ask. */
  readonly onEvidence?: (evidence: string) => void;
  /** Called when the open store detects the rollback. It fails with STORE_CLOSED from then on: open it again. */
  readonly onClosed?: () => void;
  /**
   * The caller knows that the engine was rolled back: the store gets a new id when it is opened (SQLite: without
   * marks).
   */
  readonly isKnown?: boolean;
}

/** The error for calls that detected the rollback. */
export function rolledBack(action: string, isWrite: boolean): FabricError {
  return new FabricError(
    isWrite ? "STORE_AMBIGUOUS" : "STORE_UNAVAILABLE",
    `${action}: the store was restored to an earlier state; its servers are restarting, try again in a few seconds`,
  );
}
