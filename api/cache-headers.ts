/**
 * `?cached`: Consul answers from a copy that a background watch keeps current, and reports the time without contact as
 * its age. A server's memory is such a copy of the store, so every read is a hit unless it waits for the store.
 */
import type { ApiResponse } from "./request.ts";
import type { Call, Route } from "./route.ts";

const cacheablePath = /^\/v1\/(catalog|health|query)\//;

/** Adds `X-Cache` and `Age` to the route's reads with `?cached`. */
export function withCacheHeaders(route: Route): Route {
  const read = route.methods["GET"];
  if (!read || !cacheablePath.test(route.path)) return route;
  const cached = async (call: Call): Promise<ApiResponse> => {
    const response = await read(call);
    const ageSeconds = Math.ceil(Number(response.headers["X-Consul-LastContact"] ?? 0) / 1000);
    const cache = call.query.has("consistent")
      ? { "X-Cache": "MISS" }
      : { "X-Cache": "HIT", Age: String(ageSeconds) };
    return { ...response, headers: { ...response.headers, ...cache } };
  };
  const GET = (call: Call) => (call.query.has("cached") ? cached(call) : read(call));
  return { ...route, methods: { ...route.methods, GET } };
}
