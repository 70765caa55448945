/** Examines the services whose instances lie in networks that cannot reach each other, for one caller. Pure. */
import type { FabricProblem } from "../../api/index.ts";
import { shownName, someOf } from "../../base/text/index.ts";
import { type Rights, type SplitService, spansNetworksKey } from "../../registry/index.ts";

export function splitServiceProblems(
  all: readonly SplitService[],
  rights: Pick<Rights, "allows">,
): FabricProblem[] {
  const seen = all.filter(({ service }) => rights.allows("service", service, "read"));
  return [...seen.map(problemOf), ...(seen.length < all.length ? [hidden] : [])];
}

function problemOf({ service, networks }: SplitService): FabricProblem {
  return {
    code: "service-split",
    kind: "names",
    subject: service,
    summary: `service ${shownName(service)} has instances in networks that cannot reach each other (${someOf(networks)}), and clients on nodes get all of them`,
    fix: `give each application its own service name, for example with the label heddle.service; if it is one application, set the metadata ${spansNetworksKey}=true in each network`,
  };
}

const hidden: FabricProblem = {
  code: "hidden",
  kind: "names",
  subject: "hidden split services",
  summary: "a service that is hidden from this token has instances in networks that cannot reach each other",
  fix: "use a token that may read all services",
};
