/** Wraps an async function as the handler of a unary gRPC call: its value is the reply, and its error keeps all fields. */
import { FabricError } from "../../base/errors/index.ts";
import type { Caller } from "./caller.ts";
import type { ServerCall } from "./server-call.ts";

export interface UnaryCall {
  readonly caller: Caller;
  /** Aborts when the caller gives up. */
  readonly signal: AbortSignal;
}

export type ServeUnary<Request, Reply> = (stream: ServerCall<Request, Reply>) => void;

export function unary<Request, Reply>(
  work: (request: Request, call: UnaryCall) => Promise<Reply>,
  onError: (error: unknown) => void,
): ServeUnary<Request, Reply> {
  return (stream) => {
    let request: Request | undefined;
    stream.read({
      message: (message) => {
        request = message;
      },
      ended: () => {
        if (request === undefined) {
          stream.fail(withoutRequest());
          return;
        }
        const { caller, signal } = stream;
        work(request, { caller, signal })
          .then((reply) => {
            stream.write(reply);
            stream.end();
          })
          .catch((error: unknown) => {
            if (!signal.aborted) onError(error);
            stream.fail(error);
          });
      },
      gone: () => undefined,
    });
  };
}

function withoutRequest(): FabricError {
  return new FabricError(
    "CONTROL_PROTOCOL",
    "serve a call: the request is missing; install the same release on agent and server",
  );
}
