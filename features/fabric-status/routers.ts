/** Examines the definitions that Traefik drops, for one caller. Pure. */
import type { FabricProblem } from "../../api/index.ts";
import type { Rights, RouterConflict } from "../../registry/index.ts";

export function routerProblems(conflicts: readonly RouterConflict[], rights: Rights): FabricProblem[] {
  return conflicts
    .filter(({ instances }) =>
      instances.every(({ service }) => rights.allows("service", service.name, "read")),
    )
    .map(({ subject, setting, instances }) => ({
      code: "router-conflict",
      kind: "names",
      subject,
      summary: `Traefik drops ${subject}, because its ${setting} differs between ${instances.map(({ service, node }) => `${service.name} on ${node.name}`).join(" and ")}`,
      fix: "give the containers the same labels on all hosts, or use different names in the labels of different applications",
    }));
}
