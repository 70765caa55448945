/**
 * The registrations of this node as other programs may change them: those that come from a definition file are changed
 * in that file. Results of TTL checks and maintenance mode are open to everybody.
 */
import type { AgentBackend } from "../../../api/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { defaultAgentLimits, planService } from "../../../registry/index.ts";
import type { DefinitionFolder } from "./definition-folder.ts";
import type { Subject } from "./plan-definitions.ts";

/** Changes of a registration from a file throw DAEMON_DEFINED_IN_FILE. */
export function defendedRegistrations(
  registrations: AgentBackend,
  files: Pick<DefinitionFolder, "fileOf" | "isEmpty" | "reload">,
): AgentBackend {
  const assertFree = (action: string, advice: string, ...subjects: readonly Subject[]) => {
    for (const subject of subjects) {
      const path = files.fileOf(subject);
      if (path === undefined) continue;
      throw new FabricError("DAEMON_DEFINED_IN_FILE", `${action} ${subject}: ${path} defines it; ${advice}`, {
        details: { path },
      });
    }
  };
  const edit = "edit that file, or choose another ID";
  const remove = "remove it from that file";
  return {
    ...registrations,
    async registerService(definition, options) {
      if (!files.isEmpty) {
        const { service, checks } = planService("", definition, defaultAgentLimits);
        const ids = checks.map(({ record }): Subject => `check ${record.id}`);
        assertFree("register", edit, `service ${service.id}`, ...ids);
      }
      await registrations.registerService(definition, options);
    },
    async deregisterService(id) {
      assertFree("deregister", remove, `service ${id}`);
      await registrations.deregisterService(id);
    },
    async registerCheck(definition, serviceId) {
      assertFree("register", edit, `check ${definition.id || definition.name}`);
      await registrations.registerCheck(definition, serviceId);
    },
    async deregisterCheck(id) {
      assertFree("deregister", remove, `check ${id}`);
      await registrations.deregisterCheck(id);
    },
    reload: () => files.reload(),
  };
}
