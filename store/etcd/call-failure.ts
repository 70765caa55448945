/**
 * Classifies a failed call. For a write, the important question is whether it certainly had no effect.
 *
 * Always holds: the outcome is `unknown` unless etcd itself refused the write before proposing it. After a time-out, a
 * lost connection, a leader change or a server shutdown, the write may have been applied.
 * Source: etcd's api/v3rpc/rpctypes/error.go.
 */
import { FabricError } from "../../base/errors/index.ts";
import { statusCode } from "../../base/grpc/index.ts";

/** A call that ended with another status than OK, or without one. */
export class CallFailure extends Error {
  readonly code: number;
  readonly details: string;

  constructor(code: number, details: string) {
    super(details);
    this.code = code;
    this.details = details;
  }
}

/** The member works, and a write has had its effect. */
export class OversizedReply extends CallFailure {
  constructor(bytesMax: number) {
    super(statusCode.resourceExhausted, `the reply has more than ${bytesMax} bytes`);
  }

  /** The error of a read. */
  refusal(action: string): FabricError {
    const details = { limit: "replyBytesMax" };
    return new FabricError("STORE_LIMIT", `${action}: ${this.details}; read fewer keys at once`, { details });
  }
}

export type FailureClass =
  /** No effect, and every other member would refuse it too. */
  | { readonly kind: "refused"; readonly error: FabricError }
  /** No effect; another member may accept the call. */
  | { readonly kind: "elsewhere" }
  /** No effect; the call may succeed with a new token. */
  | { readonly kind: "token" }
  | { readonly kind: "unknown" };

const operationsAdvice = "write fewer keys per transaction, or raise --max-txn-ops if you run etcd yourself";
const largeAdvice = "write less per transaction, or raise --max-request-bytes if you run etcd yourself";

export function classify(error: CallFailure, action: string): FailureClass {
  const text = error.details;
  const refused = (
    code: "STORE_LIMIT" | "STORE_DENIED" | "STORE_UNAVAILABLE",
    advice: string,
  ): FailureClass => ({
    kind: "refused",
    error: new FabricError(code, `${action}: ${text}`, { fix: advice, cause: error }),
  });
  // An error of etcd's gRPC library, which refuses a large request before etcd sees it, or of a proxy.
  if (!text.startsWith("etcdserver:") && error.code === statusCode.resourceExhausted) {
    return text.startsWith("grpc:")
      ? refused("STORE_LIMIT", "write less per transaction")
      : { kind: "unknown" };
  }
  switch (error.code) {
    case statusCode.unauthenticated:
      return { kind: "token" };
    case statusCode.permissionDenied:
      return refused("STORE_DENIED", "grant the user the prefix");
    case statusCode.notFound:
      if (!text.includes("lease not found")) return refused("STORE_UNAVAILABLE", "see etcd's log");
      return {
        kind: "refused",
        error: new FabricError("STORE_LEASE_NOT_FOUND", `${action}: the lease has expired; grant a new one`, {
          cause: error,
        }),
      };
    case statusCode.invalidArgument:
      if (text.includes("auth store is old")) return { kind: "token" };
      if (text.includes("too large") || text.includes("too many operations"))
        return refused("STORE_LIMIT", text.includes("too large") ? largeAdvice : operationsAdvice);
      if (text.includes("user name") || text.includes("authentication"))
        return refused("STORE_DENIED", "check --store-user and --store-secret");
      return refused("STORE_UNAVAILABLE", "see etcd's log");
    case statusCode.resourceExhausted:
      if (text.includes("too many requests")) return { kind: "elsewhere" };
      return refused("STORE_LIMIT", "compact and defragment etcd, raise its quota, then disarm its alarm");
    case statusCode.unimplemented:
    case statusCode.failedPrecondition:
    case statusCode.outOfRange:
    case statusCode.alreadyExists:
      return refused("STORE_UNAVAILABLE", "see etcd's log");
    case statusCode.unavailable:
      return text === "etcdserver: no leader" ? { kind: "elsewhere" } : { kind: "unknown" };
    default:
      return { kind: "unknown" };
  }
}

export function ambiguous(action: string, member: string, cause: CallFailure): FabricError {
  return new FabricError(
    "STORE_AMBIGUOUS",
    `${action}: the outcome at ${member} is unknown (${cause.details}); read the current state before you write again`,
    { cause, details: { member } },
  );
}

const networkAdvice = "check the members of the store and the network";
const tlsAdvice = "check --store-ca, --store-cert and --store-key";

/** @param why may quote another error of this module, whose advice then moves to the end */
export function unavailable(action: string, why: string, cause?: unknown): FabricError {
  const advice = why.includes(tlsAdvice) ? tlsAdvice : networkAdvice;
  return new FabricError("STORE_UNAVAILABLE", `${action}: ${why.replaceAll(`; ${advice}`, "")}`, {
    fix: advice,
    cause,
  });
}

/** @param last why the last attempt to connect failed; empty if it has not ended */
export function unreachable(address: string, last: string): FabricError {
  // OpenSSL surrounds the reason with codes and source files, and Node appends advice for programmers.
  const reason = /:SSL routines:[^:]*:([^:]+)/.exec(last)?.[1] ?? last.split(";", 1)[0] ?? "";
  const why = /certificate|SSL routines/i.test(last)
    ? `TLS failed: ${reason}; ${tlsAdvice}`
    : `no connection could be made${reason === "" ? "" : `: ${reason}`}`;
  return unavailable(`reach etcd at ${address}`, why);
}
