/** Reason why a system call failed, as strerror(3) words it. */
import { getSystemErrorMessage } from "node:util";

export function systemReason(error: unknown): string {
  const { errno, code } = error as NodeJS.ErrnoException;
  if (code === "EISDIR") return "is a directory";
  if (typeof errno === "number") return getSystemErrorMessage(errno);
  return error instanceof Error ? error.message : String(error);
}
