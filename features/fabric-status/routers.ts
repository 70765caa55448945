/** Examines the definitions that Traefik drops, for one caller. Pure. */
import type { FabricProblem } from "../../api/index.ts";
import { fabricProblem } from "../../daemon/process/index.ts";
import type { Rights, RouterConflict } from "../../registry/index.ts";
import { hiddenProblem } from "./findings.ts";

export function routerProblems(
  all: readonly RouterConflict[],
  rights: Pick<Rights, "allows">,
): FabricProblem[] {
  const seen = all.filter(({ instances }) =>
    instances.every(({ service }) => rights.allows("service", service.name, "read")),
  );
  return [...seen.map(problemOf), ...(seen.length < all.length ? [hiddenProblem({ kind: "routers" })] : [])];
}

function problemOf({ subject, setting, instances }: RouterConflict): FabricProblem {
  const places = instances.map(({ service, node }) => ({ service: service.name, node: node.name }));
  const facts = { kind: "all", subject, setting, places } as const;
  return fabricProblem({ code: "router-conflict", facts, kind: "names", subject });
}
