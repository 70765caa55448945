/**
 * `?cached`: Consul answers from a copy that a background watch keeps current, and reports the time without contact as
 * its age. A server's memory is such a copy of the store, so a cached read is a stale one, unless it is `?consistent`.
 */
import { Query } from "../http/query.ts";
import type { ApiResponse } from "../http/request.ts";
import type { Call, Route } from "../http/route.ts";

const cacheablePath = /^\/v1\/(catalog|health|query)\//;

export function isCachedRead(path: string, query: Query): boolean {
  return query.has("cached") && cacheablePath.test(path);
}

/** Adds `X-Cache` and `Age` to the route's reads with `?cached`. */
export function withCacheHeaders(route: Route): Route {
  const read = route.methods["GET"];
  if (!read || !cacheablePath.test(route.path)) return route;
  const cached = async (call: Call): Promise<ApiResponse> => {
    const isMiss = call.query.has("consistent");
    const response = await read(isMiss ? call : { ...call, query: new Query(`${call.query.text}&stale`) });
    const { "X-Consul-KnownLeader": inContact, "X-Consul-LastContact": ageMs = 0 } = response.headers;
    // Clients take an age of 0 for a working connection.
    const ageSeconds = (inContact === "false" ? Math.ceil : Math.floor)(Number(ageMs) / 1000);
    const cache = isMiss ? { "X-Cache": "MISS" } : { "X-Cache": "HIT", Age: String(ageSeconds) };
    return { ...response, headers: { ...response.headers, ...cache } };
  };
  const GET = (call: Call) => (call.query.has("cached") ? cached(call) : read(call));
  return { ...route, methods: { ...route.methods, GET } };
}
