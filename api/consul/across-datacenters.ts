/**
 * `?dc=` and `?peer=`: reads of the catalog and of health run their usual handlers on this server's copy of the other
 * datacenter's exports. The request itself never leaves this server, so its token cannot either.
 *
 * Clients look for Consul's error texts, so they are kept word for word.
 */
import { FabricError } from "../../base/errors/index.ts";
import type { Datacenters, LinkedDatacenter, RegistryReads } from "../../registry/index.ts";
import { type ReadContext, readHeaders } from "../blocking/blocking.ts";
import { assertDatacenterNamed, readMode } from "../blocking/read-mode.ts";
import { Query } from "../http/query.ts";
import { type ApiResponse, changed } from "../http/request.ts";
import { type Call, json, type Route, type RouteHandler } from "../http/route.ts";
import { catalogRoutes } from "./routes/catalog.ts";
import { healthRoutes } from "./routes/health.ts";

const instancesPath = /^\/v1\/(catalog|health)\/(service|connect)\//;

/** No service has an empty name, so only the end of the wait answers. */
const unchanging = { kind: "service", name: "" } as const;

const isExportedPath = /^\/v1\/(catalog|health)\//;

/** Returns the routes with support for linked datacenters. @param contextOf creates the context for a copy */
export function acrossDatacenters(
  routes: readonly Route[],
  ownContext: ReadContext,
  datacenters: Datacenters | undefined,
  contextOf: (catalog: RegistryReads) => ReadContext,
): readonly Route[] {
  if (!datacenters) return routes;
  const copies = new WeakMap<RegistryReads, readonly Route[]>();
  const readerOf = (catalog: RegistryReads, path: string) => {
    if (!copies.has(catalog)) {
      const context = contextOf(catalog);
      copies.set(catalog, [...catalogRoutes(context), ...healthRoutes(context)]);
    }
    return copies.get(catalog)?.find((route) => route.path === path)?.methods["GET"];
  };
  const across = (path: string, method: string, local: RouteHandler) => (call: Call) => {
    if (isUnknownPeer(call.query, datacenters) && instancesPath.test(path))
      return readUnknownPeer(ownContext, call);
    const link = linkOf(call.query, datacenters);
    if (!link) return local(call);
    if (method !== "GET" || !isExportedPath.test(path)) throw notExported(link);
    const read = link.catalog && readerOf(link.catalog, path);
    if (!read) throw unreachable(link);
    return readCopy(link, call, read);
  };
  return routes.map((route) => {
    if (route.path.endsWith("/datacenters")) return route;
    const methods = Object.entries(route.methods).map(([method, local]) => [
      method,
      local && across(route.path, method, local),
    ]);
    return { ...route, methods: Object.fromEntries(methods) };
  });
}

/** Headers that state the age of a copy. */
export function linkHeaders(link: LinkedDatacenter): Record<string, string> {
  return {
    "X-Consul-KnownLeader": String(!link.broken.aborted),
    "X-Consul-LastContact": String(link.ageMs()),
    "X-Consul-Translate-Addresses": "true",
  };
}

function isUnknownPeer(query: Query, datacenters: Datacenters): boolean {
  const peer = query.get("peer");
  return peer !== "" && peer !== "default" && !datacenters.find(peer);
}

/** Returns undefined for this datacenter, and for an unknown one, which the local handler refuses. */
function linkOf(query: Query, datacenters: Datacenters): LinkedDatacenter | undefined {
  if (query.text === "") return undefined;
  const peer = query.get("peer");
  const link = datacenters.find(peer || query.get("dc"));
  if (!link && peer !== "default") assertDatacenterNamed(peer, "");
  return link;
}

async function readCopy(link: LinkedDatacenter, call: Call, read: RouteHandler): Promise<ApiResponse> {
  call.rights();
  const mode = readMode(call.query, call.query.get("dc"), ["peer", "filter"]);
  const ageMaxMs = call.query.duration("max_stale", "Invalid max_stale value") ?? Number.POSITIVE_INFINITY;
  if ((mode === "consistent" || link.ageMs() > ageMaxMs) && !(await link.barrier())) throw unreachable(link);
  const parameters = new URLSearchParams(call.query.text);
  // Proximity within this datacenter says nothing about the other one.
  for (const name of ["dc", "peer", "near", "consistent"]) parameters.delete(name);
  const there = { ...call, query: new Query(parameters.toString()) };
  const response = await (parameters.has("index") ? whileLinked(link, there, read) : read(there));
  const headers = { ...response.headers, ...linkHeaders(link), "X-Consul-Effective-Consistency": mode };
  return { ...response, headers };
}

/** Ends a wait when the link breaks, because silence would tell the client that nothing has changed. */
async function whileLinked(link: LinkedDatacenter, call: Call, read: RouteHandler): Promise<ApiResponse> {
  const waiting = new AbortController();
  const end = () => waiting.abort(unreachable(link));
  const causes = [link.broken, call.request.signal];
  for (const signal of causes) signal?.addEventListener("abort", end);
  if (causes.some((signal) => signal?.aborted)) end();
  try {
    return await read({ ...call, request: changed(call.request, { signal: waiting.signal }) });
  } finally {
    for (const signal of causes) signal?.removeEventListener("abort", end);
  }
}

function unreachable({ name }: LinkedDatacenter): FabricError {
  return new FabricError("API_NO_DATACENTER", "Remote DC has no server currently reachable", {
    details: { datacenter: name },
  });
}

function notExported({ name }: LinkedDatacenter): FabricError {
  return new FabricError(
    "CONTROL_LINK_REFUSED",
    `Permission denied: the link to "${name}" only reads exported services; send this request to that datacenter`,
  );
}

/**
 * Instances of a `?peer=` without a link: an empty list, as in Consul, so that a client can start before its link exists.
 * The index is 1, so the first query after the link is made returns at once.
 */
async function readUnknownPeer(context: ReadContext, call: Call): Promise<ApiResponse> {
  const { query, request } = call;
  call.rights();
  const mode = readMode(query, context.registry.datacenter, ["peer", "filter"]);
  const waitMs = query.duration("wait", "Invalid wait time") ?? 0;
  if (query.uint("index", "Invalid index") === 1n)
    await context.longPolls.wait(unchanging, Number.POSITIVE_INFINITY, waitMs, request, "stale");
  const warning = { "X-Heddle-Warning": "this peer has no link; see `heddle link ls`" };
  return json(call, [], { ...readHeaders(context, 1, mode), ...warning });
}
