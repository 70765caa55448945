/** Reports a failure: one sentence or JSON object on standard error, and an exit status for scripts. */
import { FabricError, isFabricError, statusesOf } from "../base/errors/index.ts";
import {
  exitNow,
  logsToJournal,
  printable,
  printableJson,
  printableLines,
  priorityPrefixes,
  systemReason,
} from "../base/files/index.ts";
import { cannot } from "./cannot.ts";

export function exitStatusOf(error: unknown): number {
  return isFabricError(error) ? statusesOf(error.code).exit : 1;
}

/** Time in which a process that has finished its work prints its result and ends by itself. */
const lingerMaxMs = 1000;

/** Ends the process even if a connection or a look-up of a name is still open. */
export function exitSoon(withinMs = lingerMaxMs): void {
  setTimeout(() => exitNow(), withinMs).unref();
}

/** `command` is the command that has failed, such as `heddle kv get`. */
export function reportError(thrown: unknown, command: string, json: boolean): void {
  const error = systemError(thrown) ?? thrown;
  // `journalctl -p warning` must show why a unit failed.
  if (logsToJournal()) process.stderr.write(priorityPrefixes.error);
  if (isFabricError(error)) {
    const fix = missingRightFix(error);
    process.stderr.write(
      json
        ? `${printableJson({ error, ...(fix && { fix }) })}\n`
        : `heddle: ${printable(cannot(error.message, command))} [${error.code}]\n${fix ? `heddle: ${fix}\n` : ""}`,
    );
  } else {
    const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
    process.stderr.write(
      json
        ? `${printableJson({ error: { message: text } })}\n`
        : `heddle: unexpected error: ${printableLines(text)}\n`,
    );
  }
}

/** The API refuses a token in Consul's words, which clients match and which name no fix. */
function missingRightFix({ code, message }: FabricError): string | undefined {
  // A Consul that serves as the store refuses Heddle's own token in the same words.
  if (!["REGISTRY_PERMISSION_DENIED", "REGISTRY_TOKEN_UNKNOWN", "API_RESPONSE"].includes(code))
    return undefined;
  const source = ["HEDDLE_TOKEN", "CONSUL_HTTP_TOKEN", "CONSUL_HTTP_TOKEN_FILE"].find(
    (name) => process.env[name],
  );
  if (source && message.endsWith("ACL not found"))
    return `the fabric does not know the token of ${source}; correct that variable, or unset it as root`;
  const access = /lacks permission '\w+:(\w+)'/.exec(message)?.[1];
  // The refusal of a tenant's token names its own fix.
  if (access === undefined || /; (?:tenant \w+ (?:uses|leaves) |the token is read-only)/.test(message))
    return undefined;
  const policy = access === "read" ? "builtin/global-read-only" : "global-management";
  return `set HEDDLE_TOKEN to a token with this right; root on a server's host needs none, and creates one with \`heddle acl token create --policy ${policy} --ttl 8h --http unix:/run/heddle/server.sock\``;
}

/** Converts a failed system call that no module handled. It is no defect of Heddle, so it is shown without a stack trace. */
function systemError(cause: unknown): FabricError | undefined {
  if (!(cause instanceof Error) || isFabricError(cause)) return undefined;
  const { code, syscall, path } = cause as NodeJS.ErrnoException;
  if (syscall === undefined || code === undefined) return undefined;
  const isRefused = code === "EACCES" || code === "EPERM";
  return new FabricError(
    isRefused ? "CLI_PERMISSION" : "CLI_SYSTEM",
    `${syscall}${path === undefined ? "" : ` ${path}`}: ${systemReason(cause)}${isRefused ? "; run the command as root" : ""}`,
    { cause, details: { errno: code, ...(path !== undefined && { path }) } },
  );
}
