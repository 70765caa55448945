/**
 * Decides which requests wait until the store has confirmed the server's memory (docs/internals/decisions/store.md#confirmed-reads).
 * The wait precedes the look-up of the token and the handler, so no route can forget it, and rights are as current as the data.
 *
 * Cost: none with an embedded store, apart from `?consistent`.
 */
import { isFabricError } from "../../base/errors/index.ts";
import type { Rights } from "../../registry/index.ts";
import type { RegistryProgress } from "../access/guarded-reads.ts";
import type { ServerBackends } from "../api-options.ts";
import { isCachedRead } from "../consul/cache-headers.ts";
import type { Query } from "../http/query.ts";
import type { ApiRequest } from "../http/request.ts";
import type { Confirmation, Route } from "../http/route.ts";
import { isRemoteRead, isStale, isTooStale } from "./read-mode.ts";

/** Returns the routes of a server with their confirmations. */
export function confirmed(routes: readonly Route[], { registry, acl }: ServerBackends): readonly Route[] {
  const isNeededToRead = ({ path }: Route, query: Query) => {
    if (query.text === "") return !registry.isAlwaysCurrent;
    // The copy of a linked datacenter has an age of its own.
    if (isRemoteRead(query, registry.datacenter)) return false;
    if (isStale(query)) return isTooStale(registry, query);
    return query.has("consistent") || !(registry.isAlwaysCurrent || isCachedRead(path, query));
  };

  /** Writes are authorized and planned from memory. The store checks those of single keys, new sessions, and the rights of Consul's PUT. */
  const isNeededToWrite = ({ path }: Route, method: string) =>
    !registry.isAlwaysCurrent &&
    path !== "/v1/session/create" &&
    (acl === undefined ? !path.endsWith("/kv/*") : method !== "PUT" || path !== "/v1/kv/*");

  const confirmationOf = (route: Route): Confirmation => ({
    before: ({ method }: ApiRequest, query) => {
      // The handler of a stale transaction confirms if it finds a write.
      const isRead = method === "GET" || method === "HEAD" || (route.path === "/v1/txn" && isStale(query));
      const isNeeded = isRead ? isNeededToRead(route, query) : isNeededToWrite(route, method);
      return isNeeded ? registry.barrier() : undefined;
    },
    rights: (find) => currentIfUnknown(registry, find),
  });
  return routes.map((route) => (route.isLocal ? route : { ...route, confirmation: confirmationOf(route) }));
}

/** Another server may just have created the token, and clients discard a token that is refused. */
function currentIfUnknown(registry: RegistryProgress, find: () => Rights | Promise<Rights>) {
  try {
    return find();
  } catch (error) {
    const mayExist = isFabricError(error, "REGISTRY_TOKEN_UNKNOWN") && !registry.isAlwaysCurrent;
    if (!mayExist || registry.storeLoss.aborted) throw error;
    return registry.barrier().then(find);
  }
}
