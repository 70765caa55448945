/** Examines the names that nodes cannot answer any more, for one caller. Pure. Several witnesses are one problem. */
import type { FabricProblem } from "../../api/index.ts";
import { fabricProblem, type LostName } from "../../daemon/process/index.ts";
import type { Rights } from "../../registry/index.ts";
import { earliest, hiddenProblem } from "./findings.ts";

export type LostNameFacts = LostName & { readonly node: string };

export function lostNameProblems(all: readonly LostNameFacts[], rights: Rights): FabricProblem[] {
  const seen = all.filter(({ name }) => rights.allows("service", name, "read"));
  const byName = Map.groupBy(seen, ({ name, network }) => JSON.stringify([name, network]));
  const problems = [...byName.values()].flatMap((witnesses) =>
    witnesses.slice(0, 1).map(({ name, network, node }): FabricProblem => {
      const facts = { name, network, nodes: witnesses.map((witness) => witness.node) };
      return fabricProblem({
        code: "name-lost",
        facts,
        kind: "names",
        subject: name,
        node,
        ...earliest(witnesses),
      });
    }),
  );
  return seen.length === all.length ? problems : [...problems, hiddenProblem({ kind: "names" })];
}
