/**
 * Parameters of every read of the catalog and of the key/value store: consistency, datacenter, and Consul's
 * parameters that Heddle does not support. The latter are rejected, because ignoring a filter would return a wrong
 * answer.
 */
import { FabricError } from "../../base/errors/index.ts";
import type { RegistryProgress } from "../access/guarded-reads.ts";
import { badRequest, type Query } from "../http/query.ts";
import type { Call } from "../http/route.ts";

export type ReadMode = "leader" | "stale" | "consistent";

/** `near` (sorting), `cached` and `token` are missing here, because ignoring them does not make an answer wrong. */
const unsupported = Object.entries({
  filter: "filter expressions on this route; filter the response in the client",
  hash: "hash-based blocking queries on this route; use index and wait",
  peer: "cluster peering",
  sg: "sameness groups",
});

/** @throws API_BAD_REQUEST, API_UNSUPPORTED, API_NO_DATACENTER */
export function readMode(query: Query, datacenter: string, taken: readonly string[] = []): ReadMode {
  refuseUnsupported(query, taken);
  assertDatacenter(query, datacenter);
  const stale = isStale(query);
  if (stale && query.has("consistent"))
    throw badRequest("Cannot specify ?stale with ?consistent, conflicting semantics.");
  maxStaleMs(query);
  return stale ? "stale" : query.has("consistent") ? "consistent" : "leader";
}

export function isStale(query: Query): boolean {
  return query.has("stale") || query.has("max_stale");
}

/** Whether the request names another datacenter. */
export function isRemoteRead(query: Query, datacenter: string): boolean {
  const peer = query.get("peer");
  return peer === "" ? !["", datacenter].includes(query.get("dc")) : peer !== "default";
}

/** Whether the server's data is older than `max_stale` allows. @throws API_BAD_REQUEST */
export function isTooStale(registry: RegistryProgress, query: Query): boolean {
  const maxMs = maxStaleMs(query);
  return maxMs !== undefined && registry.contact().lastContactMs > maxMs;
}

function maxStaleMs(query: Query): number | undefined {
  if (!query.has("max_stale")) return undefined;
  return query.duration("max_stale", `Invalid max_stale value "${query.get("max_stale")}"`);
}

/** Returns a signal that ends a wait when its client leaves or, unless the read is stale, when the store is lost. */
export function waitSignal(registry: RegistryProgress, { request, query }: Call): AbortSignal {
  const { signal = new AbortController().signal } = request;
  return registry.isAlwaysCurrent || isStale(query) ? signal : AbortSignal.any([signal, registry.storeLoss]);
}

/** `taken`: names that this route does support. @throws API_UNSUPPORTED */
export function refuseUnsupported(query: Query, taken: readonly string[] = []): void {
  for (const [name, what] of unsupported) {
    if (taken.includes(name) || !query.has(name) || query.get(name) === "" || query.get(name) === "default")
      continue;
    throw new FabricError("API_UNSUPPORTED", `Invalid query parameter: "${name}" - Heddle has no ${what}`);
  }
}

/** @throws API_NO_DATACENTER */
export function assertDatacenter(query: Query, datacenter: string): void {
  assertDatacenterNamed(query.get("dc"), datacenter);
}

/** @throws API_NO_DATACENTER */
export function assertDatacenterNamed(requested: string, datacenter: string): void {
  if (requested === "" || requested === datacenter) return;
  throw new FabricError("API_NO_DATACENTER", "No path to datacenter", { details: { datacenter: requested } });
}
