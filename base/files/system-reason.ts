/** Reason why a system call failed, as strerror(3) words it. */

import { getSystemErrorMessage } from "node:util";
import { messageOf } from "../errors/index.ts";

export function systemReason(error: unknown): string {
  const { errno, code } = error as NodeJS.ErrnoException;
  if (code === "EISDIR") return "is a directory";
  if (typeof errno === "number") return getSystemErrorMessage(errno);
  return messageOf(error);
}
