/** A reason why a node differs from its desired state, as shown in the status. */
import { type ErrorCode, isFabricError, withFix } from "../base/errors/index.ts";

export interface KernelFailure {
  /** The subject, for example `node n2`, `endpoint hd0123`, or the operation in ip(8) syntax. */
  readonly what: string;
  readonly code: ErrorCode;
  readonly message: string;
  readonly fix?: string | undefined;
}

/** Converts a FabricError to a problem of the node; rethrows anything else, which is a defect. */
export function problemOf(what: string, error: unknown): KernelFailure {
  if (!isFabricError(error)) throw error;
  return { what, code: error.code, ...withFix(error.summary, error.fix) };
}
