/**
 * Paths with doubled slashes or `/./`, which clients produce when they join a prefix and a name. Consul redirects them to the clean
 * path. Heddle follows only reads: the Go client repeats a redirected write as a read, and an empty variable in a path must not
 * widen a delete. `..` is an ordinary name, so that no path leaves the prefix that a proxy allows.
 */
import { type ApiRequest, type ApiResponse, empty, pathOf } from "./request.ts";

const needless = /\/(?:\.?\/)+/g;
/** Stored keys and IDs can have such names. */
const takesAnyName = /^\/v1\/(?:kv|heddle|agent\/(?:service|health))\//;

export function cleanPath(path: string): string {
  return path.replace(needless, "/");
}

/** Returns undefined if the request is answered at its own path. */
export function redirectToClean({ method, target }: ApiRequest): ApiResponse | undefined {
  if (method !== "GET" && method !== "HEAD") return undefined;
  const path = pathOf(target);
  const clean = cleanPath(path);
  if (clean === path || !clean.startsWith("/v1/") || takesAnyName.test(path)) return undefined;
  return empty(301, { Location: clean + target.slice(path.length) });
}
