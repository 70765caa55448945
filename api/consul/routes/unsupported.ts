/**
 * Consul's routes that Heddle does not support. They return an explanation, so that clients do not mistake an empty
 * answer for a result.
 */
import { FabricError } from "../../../base/errors/index.ts";
import { plainText } from "../../http/request.ts";
import type { Route, RouteHandler } from "../../http/route.ts";

const paths: Readonly<Record<string, string>> = {
  "/v1/connect/*": "the service mesh",
  "/v1/health/ingress/*": "the service mesh",
  "/v1/catalog/gateway-services/*": "the service mesh",
  "/v1/discovery-chain/*": "the service mesh",
  "/v1/config": "configuration entries",
  "/v1/config/*": "configuration entries",
  "/v1/agent/join/*": "joining by gossip: agents are configured with their servers",
  "/v1/agent/leave": "leaving by gossip: use `heddle node leave`",
  "/v1/agent/connect/*": "the service mesh",
  "/v1/event/fire/_rexec":
    "`consul exec`: agents run no remote commands; use ssh, or `heddle watch --type event`",
  "/v1/operator/keyring": "gossip keys: agents and servers use mutual TLS",
  "/v1/operator/raft/*":
    "changes to Raft: the store provides consensus, and a stopped server is removed automatically",
  "/v1/operator/*": "this operator route",
  "/v1/internal/*": "the internal routes of Consul's web interface",
  "/v1/exported-services": "cluster peering: use `heddle link`",
  "/v1/imported-services": "cluster peering: use `heddle link`",
  "/v1/peerings": "cluster peering: use `heddle link`",
  "/v1/peering/*": "cluster peering: use `heddle link`",
};

const methods = ["GET", "PUT", "POST", "DELETE"];

/** An agent that forwards leaves unsupported routes to its server, which may be newer, and lists only its own. */
export function unsupportedRoutes(forwards: boolean, hasTokens: boolean): readonly Route[] {
  const known = Object.entries(paths).filter(([path]) => !forwards || path.startsWith("/v1/agent/"));
  const routes = known.map(([path, what]) => refused(path, what));
  if (forwards || hasTokens) return routes;
  // Clients test for exactly this response to find out whether they need tokens.
  return [...routes, route("/v1/acl/*", () => plainText(401, "ACL support disabled"))];
}

function refused(path: string, what: string): Route {
  return route(path, () => {
    throw new FabricError("API_NOT_IMPLEMENTED", `Heddle does not support ${what}`);
  });
}

function route(path: string, handler: RouteHandler): Route {
  return { path, methods: Object.fromEntries(methods.map((method) => [method, handler])) };
}
