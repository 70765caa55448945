/** The client of a request, for the limits that clients share: its token, or else its source address. */
import { isIp } from "../../base/addr/index.ts";
import { secretOfRequest } from "../access/access.ts";
import { clientAddressHeader } from "./origin.ts";
import type { ApiRequest } from "./request.ts";

const tokenMark = "token ";

/** The result may contain a secret. */
export function clientOf(request: Pick<ApiRequest, "headers" | "target" | "remote" | "node">): string {
  const secret = secretOfRequest(request);
  return secret === "" ? sourceOf(request) : tokenMark + secret;
}

/** Returns the client by its address alone. The header counts only in a request that an agent has forwarded. */
export function sourceOf(request: Pick<ApiRequest, "headers" | "remote" | "node">): string {
  if (request.node === undefined) return clientAt(request.remote);
  const address = clientAt(String(request.headers[clientAddressHeader] ?? ""));
  return `${isIp(address) ? address : "a client"} on node ${request.node}`;
}

export function clientAt(remote: string | undefined): string {
  if (!remote) return "a client of the Unix socket";
  return remote.startsWith("::ffff:") ? remote.slice("::ffff:".length) : remote;
}

/** Returns undefined for a client that is no token. */
export function secretOfClient(client: string): string | undefined {
  return client.startsWith(tokenMark) ? client.slice(tokenMark.length) : undefined;
}
