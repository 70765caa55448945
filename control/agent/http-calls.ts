/** The three ways in which an agent forwards a request of the HTTP API to its server. */
import { isFabricError } from "../../base/errors/index.ts";
import {
  actionOf,
  type ForwardedRequest,
  type ForwardedResponse,
  type StreamedRequest,
  type StreamedResponse,
} from "../http-exchange.ts";
import type { ServerWelcome } from "./client-contract.ts";
import type { Connection } from "./connection.ts";
import { forwardHttp, type HttpCaller } from "./forward-http.ts";
import type { BatchedRequest } from "./http-batches.ts";
import type { OpenCalls } from "./open-calls.ts";
import { interrupted } from "./unavailable.ts";

export interface HttpCallsOptions {
  readonly client: HttpCaller;
  readonly calls: OpenCalls;
  readonly timeoutMs: number;
  welcome(): ServerWelcome | undefined;
  /** @throws CONTROL_UNAVAILABLE, CONTROL_LIMIT */
  connectionFor(action: string): Connection;
}

/** Every method may fail with CONTROL_UNAVAILABLE, CONTROL_LIMIT and the signal's reason. */
export class HttpCalls {
  readonly #options: HttpCallsOptions;

  constructor(options: HttpCallsOptions) {
    this.#options = options;
  }

  /** The cheapest way by far. Returns undefined if the request needs a call of its own. @throws CONTROL_TIMEOUT */
  inBatch(request: BatchedRequest): Promise<ForwardedResponse | StreamedResponse> | undefined {
    const { client, calls, welcome, connectionFor } = this.#options;
    if (!welcome()) return undefined;
    const batches = connectionFor(actionOf(request)).batches(client.node.name);
    return batches?.hasRoomFor(request) ? calls.during(request, () => batches.send(request)) : undefined;
  }

  /** @throws CONTROL_TIMEOUT */
  whole(
    request: Omit<ForwardedRequest, "node">,
    options: { readonly signal?: AbortSignal | undefined; readonly timeoutMs?: number } = {},
  ): Promise<ForwardedResponse> {
    const { client, timeoutMs } = this.#options;
    return forwardHttp(client, request, { timeoutMs, ...options }).catch((error: unknown) => {
      const details = isFabricError(error, "CONTROL_UNAVAILABLE") ? error.details : {};
      // An error with a gRPC status comes from a call that had begun, so the server may have carried out the request.
      throw "grpcStatus" in details ? interrupted(request, String(details["server"]), error) : error;
    });
  }

  /** Has no timeout. The body throws CONTROL_UNAVAILABLE when the connection is lost. */
  async streamed(request: Omit<StreamedRequest, "node">, signal?: AbortSignal): Promise<StreamedResponse> {
    const { client, connectionFor } = this.#options;
    return connectionFor(actionOf(request)).stream({ ...request, node: client.node.name }, signal);
  }
}
