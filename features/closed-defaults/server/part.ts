/** The part that announces the closed defaults of networks in `heddle upgrade finish`. The raised level alone applies them. */
import {
  levelPart,
  poolsPart,
  questionsPart,
  registryPart,
  serverPart,
} from "../../../daemon/server/index.ts";

export const closedDefaultsPart = serverPart({
  name: "closed defaults",
  needs: { catalog: registryPart, plan: poolsPart, level: levelPart, questions: questionsPart },
  open: (_context, { catalog: { registry }, plan: { pools }, level, questions }) => ({
    migrations: [
      {
        async plan() {
          if (level.isRaised) return [];
          const { closingSteps } = await import("./closing-steps.ts");
          const nodes = registry.nodes().flatMap(({ name, fabric }) => (fabric ? name : []));
          return closingSteps(await pools.networks(), (json) => questions.ask(nodes, json));
        },
        apply: async () => undefined,
      },
    ],
  }),
});
