/** Keeps the agent's default token for the clients of its own host. Loaded only with a listener beyond loopback. */
import { type ApiRequest, changed, secretOfRequest } from "../../../api/index.ts";
import { isIp, isLoopback, parseIp } from "../../../base/addr/index.ts";
import { anonymousSecret } from "../../../registry/index.ts";

/** A socket for both families shows an IPv4 client in its mapped form. */
export function isLocal({ remote = "" }: ApiRequest): boolean {
  const address = remote.replace(/^::ffff:(?=\d+\.)/, "");
  return isIp(address) && isLoopback(parseIp(address));
}

/** Returns the same object if the request is local, or has a token of its own. */
export function withoutDefaultToken(request: ApiRequest): ApiRequest {
  if (isLocal(request) || secretOfRequest(request) !== "") return request;
  return changed(request, { headers: { ...request.headers, "x-consul-token": anonymousSecret } });
}
