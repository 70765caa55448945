/**
 * Maintenance mode: a critical check of the node or of one service that never runs, as in Consul. It is an ordinary
 * registration, so it survives a restart of the agent and appears in the list of checks.
 */
import { isFabricError } from "../../../base/errors/index.ts";
import { nodeMaintenanceCheck, serviceMaintenancePrefix } from "../../../registry/index.ts";
import type { AgentView } from "../../access/guarded-agent.ts";
import { refuseUnsupported } from "../../blocking/read-mode.ts";
import { badRequest } from "../../http/query.ts";
import { type ApiResponse, empty, plainText } from "../../http/request.ts";
import { argument, type Call, type Route } from "../../http/route.ts";

export function maintenanceRoutes(agentOf: (call: Call) => AgentView): readonly Route[] {
  const set = async (call: Call, kind: "node" | "service", serviceId: string): Promise<ApiResponse> => {
    refuseUnsupported(call.query);
    if (!call.query.has("enable")) throw badRequest("Missing value for enable");
    const enable = call.query.flag(
      "enable",
      `Invalid value for enable: ${JSON.stringify(call.query.get("enable"))}`,
    );
    const id = kind === "node" ? nodeMaintenanceCheck : serviceMaintenancePrefix + serviceId;
    const agent = agentOf(call);
    const isOn = agent.hasCheckToWrite({ id, serviceId });
    if (enable && !isOn)
      await agent.registerCheck(maintenanceCheck(id, kind, call.query.get("reason")), serviceId);
    else if (!enable && isOn) await turnOff(agent, id);
    return empty();
  };

  const service = (call: Call) => {
    const id = argument(call, "Missing service ID");
    if (!agentOf(call).service(id))
      return plainText(
        404,
        `Unknown service ID ${JSON.stringify(id)}. Ensure that the service ID is passed, not the service name.`,
      );
    return set(call, "service", id);
  };

  return [
    { path: "/v1/agent/maintenance", methods: { PUT: (call) => set(call, "node", "") } },
    { path: "/v1/agent/service/maintenance/*", methods: { PUT: service } },
  ];
}

function maintenanceCheck(id: string, kind: "node" | "service", reason: string) {
  const noReason = `Maintenance mode is enabled for this ${kind}, but no reason was provided. This is a default message.`;
  return {
    id,
    name: kind === "node" ? "Node Maintenance Mode" : "Service Maintenance Mode",
    notes: reason || noReason,
    status: "critical",
    probe: { kind: "none" },
  } as const;
}

async function turnOff(agent: AgentView, id: string): Promise<void> {
  try {
    await agent.deregisterCheck(id);
  } catch (error) {
    // Another client has already removed the check.
    if (!isFabricError(error, "REGISTRY_CHECK_NOT_FOUND")) throw error;
  }
}
