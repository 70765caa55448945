/**
 * Encodes errors for the wire. A FabricError is sent completely (code, message, fix, details) as JSON in the trailing
 * metadata, and becomes a FabricError with the same code on the other side. Any other error becomes CONTROL_INTERNAL,
 * and its text appears only in the server's log.
 */

import { isDefect, reportDefect } from "../base/defects/index.ts";
import { FabricError, faultOfMessage, isErrorCode, isFabricError } from "../base/errors/index.ts";
import { type CallStatus, errorKey, statusCode } from "../base/grpc/index.ts";

/** HTTP/2 header blocks are small: beyond this size the message is truncated and details are omitted. */
const errorMaxBytes = 4096;

export function encodeError(error: FabricError): string {
  const text = JSON.stringify({ ...error.toJSON(), fix: error.fix });
  if (Buffer.byteLength(text) <= errorMaxBytes) return text;
  return JSON.stringify({
    code: error.code,
    message: error.message.slice(0, errorMaxBytes / 4),
    // Half a command could do harm.
    ...(error.fix && error.fix.length <= errorMaxBytes / 8 && { fix: error.fix }),
    details: {},
  });
}

/** Hides the cause of an unexpected error from the client, and reports a defect. */
export function asFabricError(error: unknown): FabricError {
  if (isFabricError(error)) return error;
  if (isDefect(error)) reportDefect("answer a gRPC call", error);
  return new FabricError("CONTROL_INTERNAL", "serve a request: an internal error occurred", {
    fix: "see the log of the server",
    cause: error,
  });
}

export function toWireStatus(error: unknown): CallStatus {
  const fabricError = asFabricError(error);
  const internal = fabricError.code === "CONTROL_INTERNAL";
  return {
    code: internal ? statusCode.internal : statusCode.failedPrecondition,
    details: fabricError.code,
    metadata: new Map([[errorKey, [Buffer.from(encodeError(fabricError))]]]),
  };
}

/** Returns the encoded error, or undefined if the text is not one or its code is unknown. */
export function decodeError(text: string, cause?: unknown): FabricError | undefined {
  try {
    const value: unknown = JSON.parse(text);
    if (typeof value !== "object" || value === null) return undefined;
    const { code, message, fix: sent, details } = value as Record<string, unknown>;
    if (!isErrorCode(code) || typeof message !== "string") return undefined;
    const known = typeof details === "object" && details !== null ? (details as Record<string, unknown>) : {};
    const { summary, fix } = faultOfMessage({ message, fix: typeof sent === "string" ? sent : undefined });
    return new FabricError(code, summary, { fix, details: known, cause });
  } catch {
    return undefined;
  }
}

/** Converts the status of a failed call. `action` is, for example, `claim block of network "web"`. */
export function fromServiceError(status: CallStatus, action: string, server: string): FabricError {
  const [bytes] = status.metadata?.get(errorKey) ?? [];
  const carried = bytes === undefined ? undefined : decodeError(bytes.toString(), status);
  if (carried) return carried;
  const details = { server, grpcStatus: status.code };
  if (status.code === statusCode.deadlineExceeded) {
    return new FabricError(
      "CONTROL_TIMEOUT",
      `${action}: server ${server} did not answer in time; try again`,
      { cause: status, details },
    );
  }
  if (status.code === statusCode.resourceExhausted) {
    return new FabricError("CONTROL_LIMIT", `${action}: ${status.details}; request less data per call`, {
      cause: status,
      details,
    });
  }
  return new FabricError(
    "CONTROL_UNAVAILABLE",
    `${action}: server ${server} cannot be reached (${status.details}); the agent retries automatically`,
    { cause: status, details },
  );
}
