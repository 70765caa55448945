/**
 * The requests that an agent sends to its server: all under `/v1/`, except those that the agent answers itself. Routes
 * with a more specific path have priority, so the agent's own routes are not repeated here.
 */
import type { SelfInfo } from "../../agent/agent-backend.ts";
import type { ApiHandler } from "../../http/request.ts";
import type { PassedRoute, Route } from "../../http/route.ts";
import { forwardedCaRoute } from "./connect-ca.ts";
import { forwardedSessionRoute } from "./session.ts";

/** The last two are the paths under `/v1/agent/` that only a server can answer. */
const paths = ["/v1/*", "/v1/agent/members", "/v1/agent/force-leave/*"];

/** @param forward sends a request to a server and returns its response */
export function forwardedRoutes(forward: ApiHandler): readonly PassedRoute[] {
  return paths.map((path) => ({ path, handle: forward }));
}

/** Requests that the agent changes before it forwards them. */
export function completedRoutes(forward: ApiHandler, self: SelfInfo): readonly Route[] {
  return [forwardedSessionRoute(forward, self), forwardedCaRoute(forward)];
}
