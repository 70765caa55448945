/** Examines the definitions that Traefik drops, for one caller. Pure. */
import type { FabricProblem } from "../../api/index.ts";
import type { Rights, RouterConflict } from "../../registry/index.ts";

export function routerProblems(
  all: readonly RouterConflict[],
  rights: Pick<Rights, "allows">,
): FabricProblem[] {
  const seen = all.filter(({ instances }) =>
    instances.every(({ service }) => rights.allows("service", service.name, "read")),
  );
  return [...seen.map(problemOf), ...(seen.length < all.length ? [hidden] : [])];
}

function problemOf({ subject, setting, instances }: RouterConflict): FabricProblem {
  const places = instances.map(({ service, node }) => `${service.name} on ${node.name}`);
  return {
    code: "router-conflict",
    kind: "names",
    subject,
    summary: `Traefik drops ${subject}, because its ${setting} differs between ${places.join(" and ")}`,
    fix: "give the containers the same labels on all hosts, or use different names in the labels of different applications",
  };
}

const hidden: FabricProblem = {
  code: "hidden",
  kind: "names",
  subject: "hidden routers",
  summary: "Traefik drops a definition of a service that is hidden from this token",
  fix: "use a token that may read all services",
};
