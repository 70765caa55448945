/** The part that announces the stricter defaults of runtimes in `heddle upgrade finish`. The raised level alone applies them. */
import { levelPart, questionsPart, registryPart, serverPart } from "../../../daemon/server/index.ts";

export const runtimeDefaultsPart = serverPart({
  name: "defaults of runtimes",
  needs: { catalog: registryPart, level: levelPart, questions: questionsPart },
  open: (_context, { catalog: { registry }, level, questions }) => ({
    migrations: [
      {
        plan: async () =>
          level.isRaised ? [] : (await import("./steps.ts")).runtimeSteps(registry, questions),
        apply: async () => undefined,
      },
    ],
  }),
});
