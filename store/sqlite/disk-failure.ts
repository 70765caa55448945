/** Converts errors of SQLite and the file system into errors that tell the operator what to do. */
import { isFabricError, withFix } from "../../base/errors/index.ts";
import { restoreAdvice } from "./database.ts";
import type { Failure } from "./protocol.ts";

/** Primary result codes, sqlite.org/rescode.html. */
const result = { busy: 5, corrupt: 11, full: 13, notADatabase: 26 } as const;

export function describeFailure(error: unknown, action: string, path: string): Failure {
  if (isFabricError(error)) return { ...error.toJSON(), fix: error.fix };
  const { errcode = 0, code, message } = error as Error & { errcode?: number; code?: string };
  const details = { path, reason: message, ...(errcode === 0 ? { code } : { errcode }) };
  switch (errcode & 0xff) {
    case result.busy:
      return {
        code: "STORE_LOCKED",
        ...withFix(`${action} ${path}: another process holds the file`, "stop it or choose another path"),
        details,
      };
    case result.corrupt:
    case result.notADatabase:
      return { code: "STORE_CORRUPT", ...withFix(`${action} ${path}: ${message}`, restoreAdvice), details };
    case result.full:
      return {
        code: "STORE_UNAVAILABLE",
        ...withFix(
          `${action} ${path}: the disk or the limit fileBytesMax is full, nothing was written`,
          "free some space and try again",
        ),
        details,
      };
    default:
      return {
        code: "STORE_UNAVAILABLE",
        ...withFix(`${action} ${path}: ${message}`, "check the disk and the permissions"),
        details,
      };
  }
}

/**
 * After a full disk, the rollback is certain. After any other failure, such as a failed fsync, the outcome is unknown.
 */
export function isUndone(error: unknown): boolean {
  const { errcode = 0 } = error as { errcode?: number };
  return (errcode & 0xff) === result.full;
}
