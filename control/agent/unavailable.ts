/** Errors for callers while no server is connected. */
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { actionOf, type ForwardedRequest } from "../http-exchange.ts";

/** Left out of a quoted reason, because the quoting error ends with the same advice. */
const automaticRetry = /; the agent (?:retries|reconnects) automatically/g;

/** `last` is the reason for the missing connection. */
export function unavailable(action: string, last: FabricError | undefined, cause?: unknown): FabricError {
  const why = last ? ` (${last.message.replaceAll(automaticRetry, "")})` : "";
  return new FabricError(
    "CONTROL_UNAVAILABLE",
    `${action}: no server is connected${why}; the agent retries automatically`,
    { cause: cause ?? last },
  );
}

/** Returns the error of a failed join: the server's refusal, or CONTROL_UNAVAILABLE. */
export function joinFailure(error: unknown): FabricError {
  return isFabricError(error) ? error : unavailable("join", undefined, error);
}

/** Returns the error that ends a session which the agent gives up for a better server. */
export function moved(server: string, reason: string): FabricError {
  return new FabricError(
    "CONTROL_UNAVAILABLE",
    `keep session: ${reason}; the agent moves to server ${server}`,
    {
      details: { movesTo: server },
    },
  );
}

/** The error of a forwarded request whose connection ended before its answer. The agent never repeats a write. */
export function interrupted(
  request: Pick<ForwardedRequest, "method" | "target">,
  server: string,
  cause: unknown,
): FabricError {
  const advice = ["GET", "HEAD"].includes(request.method)
    ? "try again"
    : "the write may have been applied, so read the current state before you write again";
  const message = `${actionOf(request)}: the connection to server ${server} ended before its answer; ${advice}`;
  return new FabricError("CONTROL_UNAVAILABLE", message, { cause, details: { server } });
}

/**
 * Returns true if a server may have rejected the node's certificate. Servers that are down or busy cause other errors, so
 * their return does not make every node ask for a certificate.
 */
export function isRejection({ code, details }: FabricError): boolean {
  return code === "CONTROL_IDENTITY_REFUSED" || details["isAfterHandshake"] === true;
}
