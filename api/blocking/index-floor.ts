/**
 * Keeps `X-Consul-Index` from going back when an agent moves to another server. A server does not know when a list last
 * changed before its own start, and reports the revision of that start. Another server may know a lower index.
 *
 * The floor is the server's revision when it welcomed the agent. No earlier answer had a higher index, and every later
 * answer contains all changes up to the floor, so a client that waits with it misses none.
 */
import { Query } from "../http/query.ts";
import { type ApiHandler, type ApiResponse, pathOf } from "../http/request.ts";
import { isRemoteRead } from "./read-mode.ts";

const header = "X-Consul-Index";

export function withIndexFloor(forward: ApiHandler, datacenter: string, floor: () => number): ApiHandler {
  return (request) =>
    forward(request).then((response) => {
      const index = floor();
      const isRaised =
        Number(response.headers[header]) < index && mayRaise(request.target, response, datacenter);
      return isRaised ? { ...response, headers: { ...response.headers, [header]: String(index) } } : response;
    });
}

function mayRaise(target: string, { status }: ApiResponse, datacenter: string): boolean {
  const path = pathOf(target);
  const query = new Query(target.slice(path.length + 1));
  // The index of events is a hash, and a linked datacenter has its own revisions.
  if (path === "/v1/event/list" || isRemoteRead(query, datacenter)) return false;
  // The index of an existing key is its ModifyIndex on every server, and clients use it for `cas`.
  const isOneKey = /^\/v1\/(heddle\/)?kv\//.test(path) && !query.has("recurse") && !query.has("keys");
  return !isOneKey || status === 404;
}
