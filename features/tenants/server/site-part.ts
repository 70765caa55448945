/** The part that announces in `heddle upgrade finish` that tenants lose the site's ranges. The raised level alone applies that. */
import { tenantOfNetwork } from "../../../base/tenancy/index.ts";
import {
  levelPart,
  poolsPart,
  questionsPart,
  registryPart,
  serverPart,
} from "../../../daemon/server/index.ts";

export const tenantSitePart = serverPart({
  name: "site ranges",
  needs: { catalog: registryPart, plan: poolsPart, level: levelPart, questions: questionsPart },
  open: (_context, { catalog: { registry }, plan: { pools }, level, questions }) => ({
    migrations: [
      {
        async plan() {
          const networks = (await pools.networks()).filter((each) => tenantOfNetwork(each) !== undefined);
          if (level.isRaised || networks.length === 0) return [];
          const { siteClosingSteps, siteFlowsQuestion } = await import("../site-flows.ts");
          const nodes = registry.nodes().flatMap(({ name, fabric }) => (fabric ? name : []));
          const replies = await questions.ask(nodes, JSON.stringify(siteFlowsQuestion));
          return siteClosingSteps(
            networks.map(({ name }) => name),
            new Map([...replies].map(([node, reply]) => [node, "json" in reply ? reply.json : undefined])),
          );
        },
        apply: async () => undefined,
      },
    ],
  }),
});
