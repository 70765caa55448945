/**
 * Forwards HTTP API requests from an agent to its server, and converts between the types of the API and the control
 * protocol.
 */

import { buffer } from "node:stream/consumers";
import {
  type ApiHandler,
  type ApiRequest,
  type ApiResponse,
  clientAddressHeader,
  isByteStream,
  isStreamed,
  RequestShares,
  secretOfRequest,
} from "../../../api/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import {
  type AgentTrust,
  actionOf,
  type ControlClient,
  controlClientLimits,
  forwardWithoutSession,
  type HttpHandler,
  type HttpHeaders,
  inParts,
} from "../../../control/index.ts";

/** On an agent: forwards requests that it does not handle itself to a server, with the client's address. */
export function forwardTo(client: ControlClient, ownToken = () => ""): ApiHandler {
  return async (request) => {
    const { method, target, body, upload, wantsStream = false } = request;
    const headers = headersOf(request, ownToken());
    const needsStream = upload !== undefined || isStreamed(request);
    const batched =
      !needsStream &&
      client.http.inBatch({ method, target, headers, body, takesStream: wantsStream, client: request });
    if (batched) return wantsStream ? batched : whole(await batched);
    const { signal } = request;
    if (needsStream || wantsStream)
      return client.http.streamed({ method, target, headers, body: upload ?? inParts(body) }, signal);
    return client.http.whole({ method, target, headers, body }, { signal });
  };
}

/** Gives each client a share of the forwarded requests. A quarter of the reserve is left for the calls of agents themselves. */
export function sharingCalls(
  handle: ApiHandler,
  { callsMax: max, callsReserved }: { readonly callsMax: number; readonly callsReserved: number },
  clock: Clock,
): ApiHandler {
  const spare = Math.floor(callsReserved * 0.75);
  const limit = { what: "forwarded requests", limit: "callsMax", code: "CONTROL_LIMIT", max, spare } as const;
  return new RequestShares(limit, clock).around(handle);
}

/** On an agent: forwards short requests to a server that admits no node because it recovers the address plan. */
export function forwardDuringRecovery(client: ControlClient, trust: AgentTrust | undefined): ApiHandler {
  return async (request) => {
    const { error, address } = client.state;
    if (error?.code !== "IPAM_RECOVERING")
      throw new FabricError(
        "CONTROL_UNAVAILABLE",
        "forward a request: no server is connected; the agent retries automatically",
      );
    const { method, target, body } = request;
    const forwarded = { node: client.node.name, method, target, body, headers: headersOf(request, "") };
    return forwardWithoutSession(
      address,
      trust,
      forwarded,
      controlClientLimits.callTimeoutMs + client.allowanceMs,
    );
  };
}

/** On a server: handles forwarded requests with its own API. */
export function serveForwarded(api: ApiHandler): HttpHandler {
  return async (request) => {
    const response = await api(request);
    if (request.takesStream || !isByteStream(response.body)) return response;
    if (!isStreamed(request)) return whole(response);
    await response.body[Symbol.asyncIterator]().return?.();
    throw new FabricError(
      "CONTROL_PROTOCOL",
      `${actionOf(request)}: the response is a stream; install the same release on agent and server`,
    );
  };
}

/** Requests without a token use the agent's own. */
export function headersOf(request: ApiRequest, ownToken: string): HttpHeaders {
  const headers: Record<string, string> = {};
  for (const name in request.headers) {
    const values = request.headers[name];
    const value = typeof values === "string" ? values : values?.at(-1);
    if (value !== undefined) headers[name] = value;
  }
  const asker = headers[clientAddressHeader] ?? request.remote;
  if (asker !== undefined) headers[clientAddressHeader] = asker;
  if (ownToken !== "" && secretOfRequest(request) === "") headers["x-consul-token"] = ownToken;
  return headers;
}

function whole(response: ApiResponse): ApiResponse | Promise<ApiResponse> {
  return isByteStream(response.body)
    ? buffer(response.body).then((body) => ({ ...response, body }))
    : response;
}
