/**
 * The status that ends a gRPC call, and its HTTP/2 headers: trailers, or the response headers of a call without a reply.
 *
 * Source: gRPC over HTTP/2, "Responses", and its list of status codes.
 */
import type { IncomingHttpHeaders, OutgoingHttpHeaders } from "node:http2";

export const statusCode = {
  ok: 0,
  cancelled: 1,
  unknown: 2,
  invalidArgument: 3,
  deadlineExceeded: 4,
  notFound: 5,
  alreadyExists: 6,
  permissionDenied: 7,
  resourceExhausted: 8,
  failedPrecondition: 9,
  outOfRange: 11,
  unimplemented: 12,
  internal: 13,
  unavailable: 14,
  unauthenticated: 16,
} as const;

/** Key of the metadata that carries a FabricError. */
export const errorKey = "heddle-error-bin";

/** Errors of grpc-js have the same fields. */
export interface CallStatus {
  readonly code: number;
  /** ASCII without `%`, because it is sent without percent-encoding. */
  readonly details: string;
  readonly metadata?: { get(key: typeof errorKey): readonly (string | Buffer)[] | undefined };
}

export function toHeaders({ code, details, metadata }: CallStatus): OutgoingHttpHeaders {
  const [error] = metadata?.get(errorKey) ?? [];
  return {
    ...(error !== undefined && { [errorKey]: Buffer.from(error).toString("base64") }),
    "grpc-status": code,
    "grpc-message": details,
  };
}

/** Returns undefined if the headers contain no status. */
export function fromHeaders(headers: IncomingHttpHeaders): CallStatus | undefined {
  const code = headers["grpc-status"];
  if (code === undefined) return undefined;
  const details = unquoted(String(headers["grpc-message"] ?? ""));
  const error = headers[errorKey];
  const carried = error === undefined ? [] : [Buffer.from(String(error), "base64")];
  return {
    code: /^\d+$/.test(String(code)) ? Number(code) : statusCode.unknown,
    details,
    metadata: new Map([[errorKey, carried]]),
  };
}

/** Decodes gRPC's percent-encoding; malformed text is returned unchanged. */
function unquoted(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
