/** The part that announces the closed defaults of networks in `heddle upgrade finish`. The raised level alone applies them. */
import {
  levelPart,
  poolsPart,
  questionsPart,
  registryPart,
  serverPart,
  storePart,
} from "../../../daemon/server/index.ts";
import { readSets } from "../../sets/records.ts";

export const closedDefaultsPart = serverPart({
  name: "closed defaults",
  needs: {
    storage: storePart,
    catalog: registryPart,
    plan: poolsPart,
    level: levelPart,
    questions: questionsPart,
  },
  open: (_context, { storage, catalog: { registry }, plan: { pools }, level, questions }) => ({
    migrations: [
      {
        async plan() {
          if (level.isRaised) return [];
          const { closingSteps } = await import("./closing-steps.ts");
          const nodes = registry.nodes().flatMap(({ name, fabric }) => (fabric ? name : []));
          const sets = [...(await readSets(storage.store))];
          const setOf = (network: string) =>
            sets.find(([, { members }]) =>
              members.some(({ section, name }) => section === "networks" && name === network),
            )?.[0];
          return closingSteps(await pools.networks(), (json) => questions.ask(nodes, json), setOf);
        },
        apply: async () => undefined,
      },
    ],
  }),
});
