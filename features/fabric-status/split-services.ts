/** Examines the services whose instances lie in networks that cannot reach each other, for one caller. Pure. */
import type { FabricProblem } from "../../api/index.ts";
import { fabricProblem } from "../../daemon/process/index.ts";
import { type Rights, type SplitService, spansNetworksKey } from "../../registry/index.ts";
import { hiddenProblem } from "./findings.ts";

export function splitServiceProblems(
  all: readonly SplitService[],
  rights: Pick<Rights, "allows">,
): FabricProblem[] {
  const seen = all.filter(({ service }) => rights.allows("service", service, "read"));
  return [...seen.map(problemOf), ...(seen.length < all.length ? [hiddenProblem({ kind: "split" })] : [])];
}

function problemOf({ service, networks }: SplitService): FabricProblem {
  const facts = { service, networks, spansNetworksKey };
  return fabricProblem({ code: "service-split", facts, kind: "names", subject: service });
}
