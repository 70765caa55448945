/** View of this node's agent for one token, as guarded-reads and guarded-writes are for a server. */
import {
  type CheckRecord,
  containerNameKind,
  defaultAgentLimits,
  planCheck,
  planService,
  type Rights,
  type ServiceRecord,
  subjectsOfCheck,
  subjectsOfService,
} from "../../registry/index.ts";
import type { AgentBackend } from "../agent/agent-backend.ts";

type CheckOwner = Pick<CheckRecord, "id" | "serviceId">;

export interface AgentView extends Omit<AgentBackend, "check"> {
  /** Whether lists have omitted entries since this view was created. */
  readonly hasFiltered: boolean;
  /** As in Consul, a request for one service is denied where a list would omit it. @throws REGISTRY_PERMISSION_DENIED */
  service(id: string): ServiceRecord | undefined;
  /** Returns the statuses that decide the health of a readable instance, which must be the same for every token. */
  statusesOf(service: ServiceRecord): readonly Pick<CheckRecord, "id" | "status">[];
  /** Whether a check that the client wants to create or remove exists. @throws REGISTRY_PERMISSION_DENIED */
  hasCheckToWrite(check: CheckOwner): boolean;
}

/** View for clients that may do everything. */
export function openAgent(agent: AgentBackend): AgentView {
  return {
    ...agent,
    hasFiltered: false,
    statusesOf: ({ id }) => [...agent.checksOf(""), ...agent.checksOf(id)],
    hasCheckToWrite: ({ id }) => agent.check(id) !== undefined,
  };
}

/** Writes throw REGISTRY_PERMISSION_DENIED if the token does not allow them. */
export function guardedAgent(agent: AgentBackend, node: string, rights: Rights): AgentView {
  const open = openAgent(agent);
  let hasFiltered = false;
  const sees = (resource: "node" | "service", name: string) => {
    const isAllowed = rights.allows(resource, name, "read");
    hasFiltered ||= !isAllowed;
    return isAllowed;
  };
  const seesCheck = ({ serviceName }: CheckRecord) =>
    serviceName === "" ? sees("node", node) : sees("service", serviceName);
  const assertCheck = (
    check: CheckOwner & Pick<CheckRecord, "node">,
    added: readonly ServiceRecord[] = [],
  ) => {
    rights.assertAll(
      subjectsOfCheck(check, (id) => agent.service(id), added),
      "write",
    );
  };
  const assertRegisteredCheck = (id: string) => {
    const registered = agent.check(id);
    if (registered) assertCheck(registered);
  };
  const assertNewCheck = ({ id, serviceId }: CheckOwner, added: readonly ServiceRecord[] = []) => {
    assertCheck({ node, id, serviceId }, added);
    assertRegisteredCheck(id);
  };
  return {
    get hasFiltered() {
      return hasFiltered && !rights.isConfined;
    },
    service(id) {
      const registered = open.service(id);
      if (registered) rights.assert("service", registered.name, "read");
      return registered;
    },
    // No client gets the names of containers in a list, so leaving them out is not reported.
    services: () =>
      agent.services().filter(({ kind, name }) => kind !== containerNameKind && sees("service", name)),
    checks: () => agent.checks().filter(seesCheck),
    checksOf: (serviceId) => agent.checksOf(serviceId).filter(seesCheck),
    statusesOf: open.statusesOf,
    hasCheckToWrite(check) {
      assertNewCheck(check);
      return open.hasCheckToWrite(check);
    },
    onChange: (listener) => agent.onChange(listener),
    reload: async () => agent.reload?.(),
    async registerService(definition, options) {
      const { name, id = name, checks = [] } = definition;
      rights.assertAll(subjectsOfService(definition, open.service(id)), "write");
      // Default ids of checks can be those of another service: `service:db:1` belongs to `db` or to `db:1`.
      const planned = planService(node, { name, id, checks }, defaultAgentLimits);
      for (const { record } of planned.checks) assertNewCheck(record, [planned.service]);
      return agent.registerService(definition, options);
    },
    async deregisterService(id) {
      const registered = open.service(id);
      if (registered) rights.assert("service", registered.name, "write");
      return agent.deregisterService(id);
    },
    async registerCheck(definition, serviceId) {
      const { id } = planCheck(node, definition, undefined, defaultAgentLimits).record;
      assertNewCheck({ id, serviceId });
      return agent.registerCheck(definition, serviceId);
    },
    async deregisterCheck(id) {
      assertRegisteredCheck(id);
      return agent.deregisterCheck(id);
    },
    async setCheck(id, status, output) {
      assertRegisteredCheck(id);
      return agent.setCheck(id, status, output);
    },
  };
}

/** Returns the header that tells a client that a list is incomplete, if it is. */
export function filteredHeader({ hasFiltered }: AgentView): Record<string, string> {
  return hasFiltered ? { "X-Consul-Results-Filtered-By-ACLs": "true" } : {};
}
