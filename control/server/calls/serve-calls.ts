/** Registers every call that an agent may make outside of its session on a gRPC server. */

import { detach } from "../../../base/defects/index.ts";
import { controlService, type UnaryInput, type UnaryName, type UnaryOutput } from "../../control-service.ts";
import type { GrpcServer } from "../../grpc/grpc-server.ts";
import type { ServedMethod } from "../../grpc/server-call.ts";
import { unary } from "../../grpc/unary.ts";
import { tenantOfIdentity } from "../../trust/peer-identity.ts";
import { HttpBatchService } from "./http-batches.ts";
import { serveHttpStream } from "./http-stream.ts";
import { type UnaryContext, unaryCalls } from "./unary-calls.ts";

export interface CallsContext extends UnaryContext {
  /** Resolves when the reads of all servers see what a call has written. */
  readonly spread: () => Promise<void> | undefined;
  /** Called when a call fails for any reason other than a disconnected caller. */
  readonly log: (method: UnaryName, error: unknown) => void;
}

export function serveCalls(grpc: GrpcServer, context: CallsContext): void {
  const { calls, http: handle, log } = context;
  const works = unaryCalls(context);
  const serve = <Name extends UnaryName>(name: Name) => {
    const method = controlService[name] as ServedMethod<UnaryInput<Name>, UnaryOutput<Name>>;
    const answer = unary(
      (request: UnaryInput<Name>, { signal, caller }) =>
        works[name](request, signal, tenantOfIdentity(caller.certified?.identity)).finally(context.spread),
      (error) => {
        // Failures of `askNode` are not logged: the asking node reports them itself, and may repeat its question every
        // second.
        if (name !== "askNode") log(name, error);
      },
    );
    grpc.serve(method, answer);
  };
  for (const name of Object.keys(works)) serve(name as UnaryName);
  const http = { handle, calls, log: (error: unknown) => log("http", error) };
  const batches = new HttpBatchService(http);
  grpc.serve(controlService.httpBatches, (call) => batches.serve(call));
  grpc.serve(controlService.httpStream, (call) =>
    detach("answer a forwarded HTTP request", serveHttpStream(http, batches, call)),
  );
}
