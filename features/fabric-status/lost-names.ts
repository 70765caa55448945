/** Examines the names that nodes cannot answer any more, for one caller. Pure. Several witnesses are one problem. */
import type { FabricProblem } from "../../api/index.ts";
import type { LostName } from "../../daemon/process/index.ts";
import type { Rights } from "../../registry/index.ts";
import { earliest, nodesNamed } from "./findings.ts";

export type LostNameFacts = LostName & { readonly node: string };

export function lostNameProblems(all: readonly LostNameFacts[], rights: Rights): FabricProblem[] {
  const seen = all.filter(({ name }) => rights.allows("service", name, "read"));
  const byName = Map.groupBy(seen, ({ name, network }) => JSON.stringify([name, network]));
  const problems = [...byName.values()].flatMap((witnesses) =>
    witnesses.slice(0, 1).map(({ name, network, node }): FabricProblem => {
      const where = nodesNamed(witnesses.map((witness) => witness.node));
      const lack =
        network === undefined
          ? `service ${name} has no instance any more`
          : `network ${network} has no container ${name} any more`;
      return {
        code: "name-lost",
        kind: "names",
        subject: name,
        node,
        summary: `${lack}, and clients on ${where} ask for it`,
        fix: `start ${network === undefined ? "an instance" : "the container"}; if it is retired, stop or reconfigure those clients`,
        ...earliest(witnesses),
      };
    }),
  );
  return seen.length === all.length ? problems : [...problems, hidden];
}

const hidden: FabricProblem = {
  code: "hidden",
  kind: "names",
  subject: "hidden",
  summary: "clients ask for a service without an instance, which is hidden from this token",
  fix: "use a token that may read all services",
};
