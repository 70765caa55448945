/**
 * The HTTP API of one process as a function from request to response. A process that holds the registry answers
 * everything itself. An agent answers `/v1/agent/…` and its own state, and forwards the rest to a server.
 *
 * Cost: one look-up in a radix tree per request; the query is parsed only if there is one.
 */
import createRouter, { type HTTPVersion, type Instance } from "find-my-way";
import { FabricError } from "../base/errors/index.ts";
import { noRights, type Rights } from "../registry/index.ts";
import { currentRights, everybody, secretOf, withSecretInHeader } from "./access/access.ts";
import { guardedAgent, openAgent } from "./access/guarded-agent.ts";
import { GuardedReads } from "./access/guarded-reads.ts";
import { guardedWrites } from "./access/guarded-writes.ts";
import { withOpenAccess } from "./access/open-access.ts";
import { routeBackends } from "./access/route-backends.ts";
import { rightsBySender } from "./access/senders.ts";
import { tenantAgent } from "./access/tenant-agent.ts";
import type { ApiOptions, ServerBackends } from "./api-options.ts";
import type { ReadContext } from "./blocking/blocking.ts";
import { confirmed } from "./blocking/confirmation.ts";
import { forwardingReads } from "./blocking/forwarded-reads.ts";
import { withIndexFloor } from "./blocking/index-floor.ts";
import { LockQueues } from "./blocking/lock-queues.ts";
import { LongPolls } from "./blocking/long-polls.ts";
import { SharedAnswers } from "./blocking/shared-answers.ts";
import { acrossDatacenters } from "./consul/across-datacenters.ts";
import { withCacheHeaders } from "./consul/cache-headers.ts";
import { inDefaultNamespace } from "./consul/namespaces.ts";
import { AgentStreams } from "./consul/operator/agent-streams.ts";
import { agentTokenRoute } from "./consul/routes/acl/agent-token.ts";
import { selfRoutes } from "./consul/routes/agent-self.ts";
import { completedRoutes, forwardedRoutes } from "./consul/routes/forwarded.ts";
import * as consul from "./consul/routes/index.ts";
import { metricsRoutes } from "./consul/routes/metrics.ts";
import { monitorRoute } from "./consul/routes/monitor.ts";
import { profileRoutes } from "./consul/routes/profile.ts";
import { unsupportedRoutes } from "./consul/routes/unsupported.ts";
import { Warnings } from "./consul/warnings.ts";
import { heartbeatMs } from "./heddle/event-stream.ts";
import { fabricStatusPath } from "./heddle/fabric-status.ts";
import * as heddle from "./heddle/index.ts";
import { documentOperation } from "./heddle/openapi.ts";
import { type Operation, operationRoutes } from "./heddle/operation.ts";
import { redirectToClean } from "./http/clean-path.ts";
import { httpStatusOf, isRefusal } from "./http/error-status.ts";
import { Query } from "./http/query.ts";
import {
  type ApiHandler,
  type ApiRequest,
  type ApiResponse,
  empty,
  jsonText,
  plainText,
} from "./http/request.ts";
import type { Call, PassedRoute, Route, RouteHandler } from "./http/route.ts";
import { agentMetrics } from "./metrics/agent-meter.ts";

type Router = Instance<HTTPVersion.V1>;

const withoutRights = () => noRights;

/** The returned promise rejects only if the request's signal aborts. */
export function createApi(options: ApiOptions): ApiHandler {
  // Created on the first request, because a process has up to three routers and should start fast.
  let made: Router | undefined;
  const router = () => (made ??= routerOf(options));
  const rightsSourceOf = rightsBySender(options);

  const answer = (request: ApiRequest): ApiResponse | Promise<ApiResponse> => {
    const { target } = request;
    const mark = target.indexOf("?");
    const path = mark < 0 ? target : target.slice(0, mark);
    const found = router().find("GET", path);
    if (!found) return isDecodable(path) ? notFound() : undecodable();
    const route = found.store as Route | PassedRoute;
    if ("handle" in route) return route.handle(request);
    const { methods } = route;
    const handler = methods[request.method] ?? (request.method === "HEAD" ? methods["GET"] : undefined);
    if (!handler) return otherMethod(request.method, methods);
    const query = mark < 0 ? Query.none : new Query(target.slice(mark + 1));
    const answered = handleCall(route, handler, request, query, found.params["*"] ?? "");
    return route.confirmation?.after(request, query, answered) ?? answered;
  };

  const handleCall = (
    route: Route,
    handler: RouteHandler,
    request: ApiRequest,
    query: Query,
    rest: string,
  ) => {
    const { node } = options.self;
    const confirming = route.confirmation?.before(request, query);
    const rightsOf = rightsSourceOf(request);
    if (rightsOf === everybody || route.ignoresToken) {
      const call = { request, query, rest, node, rights: rightsOf === everybody ? everybody : withoutRights };
      return confirming ? confirming.then(() => handler(call)) : handler(call);
    }
    const secret = secretOf(request, query);
    const find = () => rightsOf(secret);
    const first = confirming?.then(find) ?? route.confirmation?.rights(find) ?? find();
    const run = (rights: Rights) =>
      handler({ request, query, rest, node, rights: currentRights(rightsOf, secret, rights) });
    return first instanceof Promise ? first.then(run) : run(first);
  };

  const refuse = (error: unknown, request: ApiRequest): ApiResponse => {
    request.signal?.throwIfAborted();
    if (httpStatusOf(error) === 500 && !isRefusal(error)) options.onError?.(error, request);
    return errorResponse(error, request.target.startsWith("/v1/heddle/"));
  };

  const write = options.server?.writes?.around(async (request) => answer(request)) ?? answer;

  // Adds a single promise, because each waiting request keeps it.
  const handle: ApiHandler = (received) => {
    const redirect = redirectToClean(received);
    if (redirect) return Promise.resolve(redirect);
    const request = withSecretInHeader(received);
    const refused = (error: unknown) => refuse(error, request);
    try {
      const plain = inDefaultNamespace(request, options.consulNamespace);
      return Promise.resolve((request.method === "GET" ? answer : write)(plain)).catch(refused);
    } catch (error) {
      return Promise.resolve(error).then(refused);
    }
  };
  const { openAccess, acl, registry } = options.server ?? {};
  const isTenantsMachine = (node: string) => registry?.node(node)?.fabric?.tenant !== undefined;
  return openAccess?.isOpen
    ? withOpenAccess(handle, openAccess, acl !== undefined, isTenantsMachine)
    : handle;
}

function routerOf(options: ApiOptions): Router {
  const router = createRouter({ maxParamLength: 16_384, querystringParser: () => ({}) });
  for (const route of [...routesOf(options), ...passedRoutesOf(options)])
    router.on("GET", route.path, () => undefined, route);
  return router;
}

/** Returns the routes that a process answers itself. */
export function routesOf(options: ApiOptions): readonly Route[] {
  const { self, clock, random = Math.random, server, agent, forward, meters = [] } = options;
  const ofAgent = agent ? [() => agentMetrics(agent)] : [];
  const rightsSourceOf = rightsBySender(options);
  const renewRights = ({ request, query }: Call) => rightsSourceOf(request)(secretOf(request, query));
  const streams = new AgentStreams(renewRights, clock);
  const routes = [
    ...selfRoutes(options),
    ...metricsRoutes(clock, [...ofAgent, ...meters], streams),
    monitorRoute(options.followLog, streams),
    ...profileRoutes(clock),
  ];
  if (agent) {
    const open = openAgent(agent);
    const agentOf = (call: Call) => {
      const rights = call.rights();
      const tenancy = options.tenancy?.();
      // The node may learn of a token before it learns of the token's tenant.
      if (!tenancy || (tenancy.tenants.size === 0 && !rights.isConfined))
        return rights.isUnfiltered ? open : guardedAgent(agent, self.node, rights);
      const backend = tenantAgent(agent, self.node, rights, tenancy, options.containers);
      return rights.isUnfiltered ? openAgent(backend) : guardedAgent(backend, self.node, rights);
    };
    const context = { agentOf, renewRights, clock, random, warnings: new Warnings(options.onWarning) };
    routes.push(...consul.onAgent.flatMap((make) => make({ context, self })));
    if (forward && !server) routes.push(...completedRoutes(forward, self));
  }
  if (options.agentTokens) routes.push(agentTokenRoute(options.agentTokens));
  const context = server && contextOf(options, server);
  if (server && context) {
    const local = consul.onServer.flatMap((make) =>
      make({ context, self, clock, backends: routeBackends(server) }),
    );
    const linked = acrossDatacenters(local, context, server.datacenters, (registry) =>
      contextOf(options, { ...server, registry }),
    );
    routes.push(...confirmed(linked.map(withCacheHeaders), server));
  }
  // Heddle may serve one of Consul's paths for another purpose.
  const served = new Set(routes.map(({ path }) => path));
  const forwards = forward !== undefined && !server;
  const unsupported = unsupportedRoutes(forwards, server?.acl !== undefined);
  routes.push(...unsupported.filter(({ path }) => !served.has(path)));
  const own = operationRoutes(heddleOperations(options, context));
  return [...routes, ...(server ? confirmed(own, server) : own)];
}

/** Returns the routes for all other requests. A more specific path has priority, so those of `routesOf` come first. */
function passedRoutesOf(options: ApiOptions): readonly PassedRoute[] {
  const { self, server, agent, clock, ownToken, fabricStatus, indexFloor = () => 0 } = options;
  const forward = options.forward && withIndexFloor(options.forward, self.datacenter, indexFloor);
  return [
    { path: "/v1/agent/*", handle: agent ? notFound : refuseWithoutAgent },
    ...(fabricStatus
      ? [
          {
            path: fabricStatusPath,
            handle: (request: ApiRequest) => fabricStatus(request, rightsBySender(options)(request)),
          },
        ]
      : []),
    ...(server
      ? []
      : forwardedRoutes(forward ? forwardingReads(forward, clock, ownToken) : refuseWithoutServer)),
  ];
}

/** Heddle's own operations: those of the server and of this process, and, on servers, the OpenAPI document of both. */
export function heddleOperations(
  options: ApiOptions,
  context = options.server && contextOf(options, options.server),
): readonly Operation[] {
  const { self, clock, server, local, featureOperations = [], heartbeatEveryMs = heartbeatMs } = options;
  const asLocal = (operation: Operation): Operation => ({ ...operation, isLocal: true });
  const ofProcess = heddle.onEveryProcess.flatMap((make) => make(local)).map(asLocal);
  if (!server || !context) return local ? ofProcess : [];
  const parts = { context, self, clock, backends: routeBackends(server), heartbeatMs: heartbeatEveryMs };
  const operations = [...ofProcess, ...heddle.onServer.flatMap((make) => make(parts)), ...featureOperations];
  return [...operations, asLocal(documentOperation(operations, self.version))];
}

function contextOf(
  { self, clock, random = Math.random, onWarning }: ApiOptions,
  { registry, writer, acl, isRestoredLately }: ServerBackends,
): ReadContext {
  return {
    registry,
    reads: (call, viewer = call.rights()) =>
      viewer.isUnfiltered ? registry : new GuardedReads(registry, viewer),
    writes: (call) => {
      const rights = call.rights();
      return rights.isUnfiltered ? writer : guardedWrites(writer, registry, rights);
    },
    defaultPolicy: acl?.defaultPolicy ?? "allow",
    longPolls: new LongPolls(registry, clock, random),
    isRestoredLately,
    answers: new SharedAnswers(clock),
    locks: new LockQueues(registry, clock),
    random,
    warnings: new Warnings(onWarning),
    node: self.node,
  };
}

async function refuseWithoutServer(): Promise<never> {
  throw new FabricError("API_NO_SERVER", "this process has neither a registry nor a server connection");
}

async function refuseWithoutAgent({ target }: ApiRequest): Promise<never> {
  const path = target.replace(/\?.*$/s, "");
  throw new FabricError("API_NO_AGENT", `${path}: this process runs no agent; use the agent of a node`);
}

async function notFound(): Promise<ApiResponse> {
  return plainText(404, "Invalid URL path: not a recognized HTTP API endpoint");
}

function undecodable(): ApiResponse {
  return plainText(400, "Invalid URL path: percent-encoding is malformed");
}

function otherMethod(method: string, methods: Route["methods"]): ApiResponse {
  const Allow = ["OPTIONS", ...Object.keys(methods)].join(",");
  if (method === "OPTIONS") return empty(200, { Allow });
  return plainText(405, `method ${method} not allowed`, { Allow });
}

/**
 * Consul's routes return errors as text, Heddle's own as JSON. An error other than FabricError is a defect, and its
 * details stay internal.
 */
function errorResponse(error: unknown, asJson: boolean): ApiResponse {
  const status = httpStatusOf(error);
  const known = error instanceof FabricError ? error : undefined;
  if (asJson) {
    const body = known ?? { code: "INTERNAL", message: "unexpected error; check the log", details: {} };
    return jsonText(JSON.stringify(body), {}, status);
  }
  // Clients decide by the first words whether to retry.
  if (
    known?.code === "API_NO_SERVER" ||
    known?.code === "CONTROL_UNAVAILABLE" ||
    known?.code === "STORE_UNAVAILABLE"
  )
    return plainText(status, `No cluster leader: ${known.message}`);
  return plainText(status, known?.message ?? "Internal error: see the log");
}

function isDecodable(path: string): boolean {
  try {
    decodeURIComponent(path);
    return true;
  } catch {
    return false;
  }
}
