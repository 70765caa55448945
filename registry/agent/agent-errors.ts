/** Errors of the agent for invalid or unknown registrations. */
import { FabricError } from "../../base/errors/index.ts";

const advice: Readonly<Record<string, string>> = {
  servicesMax: ", or raise limits.services",
  checksMax: ", or raise limits.checks",
};

export function full(what: string, limit: string, max: number): FabricError {
  return new FabricError(
    "REGISTRY_LIMIT",
    `${what}: the limit ${limit} (${max}) is reached; deregister unused entries${advice[limit] ?? ""}`,
    {
      details: { limit, max },
    },
  );
}

export function shareUsed(tenant: string, limit: string, max: number): FabricError {
  return new FabricError(
    "TENANT_QUOTA",
    `register with the agent: tenant ${tenant} has used its share of the node's limit ${limit} (${max})`,
    { fix: "deregister unused entries, or use other nodes", details: { tenant, limit, max } },
  );
}

export function notFound(
  code: "REGISTRY_SERVICE_NOT_FOUND" | "REGISTRY_CHECK_NOT_FOUND",
  action: string,
  id: string,
): FabricError {
  return new FabricError(
    code,
    `${action} "${id}": no such entry on this agent; list them with /v1/agent/services or /v1/agent/checks`,
    {
      details: { id },
    },
  );
}
