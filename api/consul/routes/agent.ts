/**
 * `/v1/agent/…`: registrations with this node's agent. Writes use PUT. GET is accepted as well where old clients use
 * it (python-consul sets and deregisters checks that way).
 */
import { isFabricError } from "../../../base/errors/index.ts";
import {
  assertNoRegistrarMeta,
  assertNotReserved,
  type CheckStatus,
  cleanName,
  containerNameKind,
} from "../../../registry/index.ts";
import { filteredHeader } from "../../access/guarded-agent.ts";
import type { SelfInfo } from "../../agent/agent-backend.ts";
import { type AgentWaitContext, contentHash, waitForOtherHash } from "../../agent/agent-wait.ts";
import { filterOf } from "../../blocking/blocking.ts";
import { refuseUnsupported } from "../../blocking/read-mode.ts";
import { BodyFields } from "../../http/body-fields.ts";
import { assertNoBrowser } from "../../http/host-guard.ts";
import { badRequest } from "../../http/query.ts";
import { type ApiResponse, empty, plainText } from "../../http/request.ts";
import { argument, type Call, json, type Route, type RouteHandler } from "../../http/route.ts";
import { readCheck, readService, readStatus, serviceWarnings } from "../body/service-body.ts";
import { agentCheckJson, agentServiceJson } from "../json/consul-json.ts";

export function agentRoutes(context: AgentWaitContext, self: SelfInfo): readonly Route[] {
  const { agentOf } = context;

  const services = (call: Call) => {
    refuseUnsupported(call.query, ["filter"]);
    const agent = agentOf(call);
    const all = agent.services().filter(({ kind }) => kind !== containerNameKind);
    const shape = (one: (typeof all)[number]) => agentServiceJson(one, self.datacenter);
    return filterOf(call)(all, shape, (shown) =>
      json(call, Object.fromEntries(shown.map(shape).map((one) => [one.ID, one])), filteredHeader(agent)),
    );
  };

  const service = async (call: Call) => {
    refuseUnsupported(call.query, ["hash"]);
    const id = argument(call, "Missing service ID");
    const shown = () => {
      const found = agentOf(call).service(id);
      const content = found && agentServiceJson(found, self.datacenter);
      return content && { ...content, ContentHash: contentHash(content) };
    };
    await waitForOtherHash(context, call, () => shown()?.ContentHash);
    const now = shown();
    if (!now) return plainText(404, `unknown service ID: ${id}`);
    return json(call, now, { "X-Consul-ContentHash": now.ContentHash });
  };

  const checks = (call: Call) => {
    refuseUnsupported(call.query, ["filter"]);
    const agent = agentOf(call);
    return filterOf(call)(agent.checks(), agentCheckJson, (shown) => {
      const byId = shown.map(agentCheckJson).map((one) => [one.CheckID, one]);
      return json(call, Object.fromEntries(byId), filteredHeader(agent));
    });
  };

  const registerService = async (call: Call) => {
    refuseUnsupported(call.query);
    const replaceChecks = call.query.flag(
      "replace-existing-checks",
      "Invalid value for ?replace-existing-checks",
    );
    const body = unwrapped(BodyFields.parse(call.request.body), "service");
    const definition = readService(body);
    assertNoRegistrarMeta(definition, (id) => agentOf(call).service(id));
    await agentOf(call).registerService(definition, { replaceChecks });
    return empty(200, context.warnings.headers(serviceWarnings(body)));
  };

  const deregisterService = async (call: Call) => {
    const id = argument(call, "Missing service ID");
    return known("service", id, (registered) => {
      assertNotReserved("deregister service", registered);
      return agentOf(call).deregisterService(registered);
    });
  };

  const registerCheck = async (call: Call) => {
    refuseUnsupported(call.query);
    const body = unwrapped(BodyFields.parse(call.request.body), "check");
    if (!body.text("name")) throw badRequest("Missing check name");
    const serviceId = body.text("serviceid") ?? "";
    if (serviceId !== "" && !agentOf(call).service(serviceId))
      return plainText(404, `ServiceID "${serviceId}" does not exist`);
    await agentOf(call).registerCheck(readCheck(body), serviceId);
    return empty();
  };

  const deregisterCheck = (call: Call) => {
    const id = argument(call, "Missing check ID");
    return known("check", id, () => agentOf(call).deregisterCheck(id));
  };

  const set = (status: CheckStatus) => (call: Call) => {
    const id = argument(call, "Missing check ID");
    return known("check", id, () => agentOf(call).setCheck(id, status, call.query.get("note")));
  };

  const update = (call: Call) => {
    const id = argument(call, "Missing check ID");
    const body = BodyFields.parse(call.request.body);
    const status = readStatus(body.text("status") ?? "");
    return known("check", id, () => agentOf(call).setCheck(id, status, body.text("output") ?? ""));
  };

  return [
    { path: "/v1/agent/services", methods: { GET: services } },
    { path: "/v1/agent/service/*", methods: { GET: service } },
    { path: "/v1/agent/checks", methods: { GET: checks } },
    { path: "/v1/agent/service/register", methods: { PUT: registerService } },
    { path: "/v1/agent/service/deregister/*", methods: putOrGet(deregisterService) },
    { path: "/v1/agent/check/register", methods: { PUT: registerCheck } },
    { path: "/v1/agent/check/deregister/*", methods: putOrGet(deregisterCheck) },
    { path: "/v1/agent/check/pass/*", methods: putOrGet(set("passing")) },
    { path: "/v1/agent/check/warn/*", methods: putOrGet(set("warning")) },
    { path: "/v1/agent/check/fail/*", methods: putOrGet(set("critical")) },
    { path: "/v1/agent/check/update/*", methods: { PUT: update } },
  ];
}

function putOrGet(handler: RouteHandler): Route["methods"] {
  const get = (call: Call) => {
    assertNoBrowser(call.request);
    return handler(call);
  };
  return { PUT: handler, GET: get };
}

/** Consul's definition files wrap the definition in its kind: `{"service": {…}}`. */
function unwrapped(body: BodyFields, kind: "service" | "check"): BodyFields {
  if (body.value("name") !== undefined) return body;
  if (Array.isArray(body.value(`${kind}s`)))
    throw badRequest(`One request registers one ${kind}: send each entry of "${kind}s" separately`);
  return typeof body.value(kind) === "object" ? (body.object(kind) ?? body) : body;
}

/** Uses the wording that clients match. */
async function known(
  what: "service" | "check",
  id: string,
  action: (id: string) => Promise<void>,
): Promise<ApiResponse> {
  try {
    await action(id);
    return empty();
  } catch (error) {
    const missing =
      isFabricError(error, "REGISTRY_SERVICE_NOT_FOUND") ||
      isFabricError(error, "REGISTRY_CHECK_NOT_FOUND") ||
      isFabricError(error, "HEALTH_CHECK_NOT_FOUND");
    if (!missing) throw error;
    // An id that was derived from a name has lost the same blanks and quotes.
    const cleaned = cleanName(id);
    if (cleaned !== id) return known(what, cleaned, action);
    const text = `Unknown ${what} ID ${JSON.stringify(id)}. Ensure that the ${what} ID is passed, not the ${what} name.`;
    return plainText(404, text);
  }
}
