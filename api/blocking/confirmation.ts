/**
 * Decides which requests wait until the store has confirmed the server's memory (docs/internals/invariants.md#confirmed-reads).
 * The wait precedes the look-up of the token and the handler, so no route can forget it, and rights are as current as the data.
 * Where a majority of the servers confirms, a second wait follows the handler, until that majority has heard of the answer.
 *
 * Cost: none with an embedded store, apart from `?consistent`.
 */
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import type { Rights } from "../../registry/index.ts";
import type { RegistryProgress } from "../access/guarded-reads.ts";
import type { ServerBackends } from "../api-options.ts";
import { isCachedRead } from "../consul/cache-headers.ts";
import { httpStatusOf } from "../http/error-status.ts";
import type { Query } from "../http/query.ts";
import { type ApiRequest, type ApiResponse, isByteStream } from "../http/request.ts";
import type { Confirmation, Route } from "../http/route.ts";
import { isRemoteRead, isStale, isTooStale } from "./read-mode.ts";

/** Forgetting a lost server is the way out when no majority answers, and one may not be enough. */
const forgetPath = "/v1/heddle/servers/*";

/** Returns the routes of a server with their confirmations. */
export function confirmed(routes: readonly Route[], server: ServerBackends): readonly Route[] {
  const { registry, acl, majority = () => undefined } = server;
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

  const majorityFor = ({ path }: Route) => (path === forgetPath ? undefined : majority());

  const confirmationOf = (route: Route): Confirmation => ({
    before: ({ method }: ApiRequest, query) => {
      const servers = majorityFor(route);
      // The handler of a stale transaction confirms if it finds a write.
      const isRead = isGet(method) || (route.path === "/v1/txn" && isStale(query));
      const isNeeded = isRead
        ? isNeededToRead(route, query)
        : isNeededToWrite(route, method) || servers?.absent.length;
      return isNeeded ? (servers?.confirm() ?? registry.barrier()) : undefined;
    },
    after: ({ method }, query, answer) => {
      const servers = majorityFor(route);
      if (!servers || (isGet(method) && !isNeededToRead(route, query))) return answer;
      const spread = () => (isGet(method) ? servers.spread() : servers.spread()?.catch(unacknowledged));
      return Promise.resolve(answer).then(
        (response) => (isStaleAnswer(response) ? response : after(spread(), response)),
        async (error: unknown) => {
          // A failure of the server tells nothing about the data.
          if (httpStatusOf(error) < 500) await spread();
          throw error;
        },
      );
    },
    rights: (find) => currentIfUnknown(registry, find),
  });
  return routes.map((route) => (route.isLocal ? route : { ...route, confirmation: confirmationOf(route) }));
}

function isGet(method: string): boolean {
  return method === "GET" || method === "HEAD";
}

/** Only its handler knows whether a transaction with `?stale` has written. */
function isStaleAnswer({ headers }: ApiResponse): boolean {
  return headers["X-Consul-Effective-Consistency"] === "stale";
}

function after(spreading: Promise<void> | undefined, response: ApiResponse) {
  const discard = async (error: unknown) => {
    if (isByteStream(response.body)) await response.body[Symbol.asyncIterator]().return?.();
    throw error;
  };
  return spreading?.then(() => response, discard) ?? response;
}

function unacknowledged(cause: unknown): never {
  throw new FabricError("STORE_AMBIGUOUS", "acknowledge the write: no majority of the servers responds", {
    fix: "read the current value, because the write may have taken effect",
    cause,
  });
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
