/** The part that follows routes to outside ranges. It loads its code only when the fabric has a route, or this node had one. */
import {
  agentPart,
  connectionPart,
  dataplanePart,
  journalPart,
  nodePart,
  readJson,
} from "../../../daemon/agent/index.ts";
import { routesKey } from "../../../registry/index.ts";
import { enginePart } from "../../docker/engine-part.ts";
import { wireguardPart } from "../../wireguard/part.ts";
import { type Memory, memoryKey } from "./memory.ts";
import type { NodeRoutes } from "./node-routes.ts";

export const routesPart = agentPart({
  name: "routes",
  needs: {
    node: nodePart,
    journal: journalPart,
    engine: enginePart,
    connection: connectionPart,
    dataplane: dataplanePart,
    wireguard: wireguardPart,
  },
  async open(context, needs) {
    const { fabric } = needs.connection;
    const memory = await readJson<Memory>(needs.journal, memoryKey);
    let routes: NodeRoutes | undefined;
    let opening: Promise<void> | undefined;
    const load = () => {
      if (fabric.items.has(routesKey) || memory?.former.length)
        opening ??= import("./node-routes.ts").then(async ({ NodeRoutes }) => {
          routes = await NodeRoutes.open({ ...context, ...needs }, memory);
          needs.dataplane.apply();
        });
      return opening;
    };
    const stop = fabric.onChange(() => {
      if (!opening) load()?.catch((error: unknown) => context.log.error({ error }, "follow routes"));
    });
    context.teardown.add("routes", async () => {
      stop();
      await opening;
      await routes?.close();
    });
    // A pass without the routes would send their packets out under this node's address.
    await load();
    return {
      value: () => routes,
      start: load,
      desired: (state, node) => routes?.extend(state, node) ?? state,
      applied: (state, isRulesetReplaced) => routes?.applied(state, isRulesetReplaced),
      admit: async (endpoint) => load()?.then(() => routes?.admit(endpoint)),
      attached: async (endpoint) => routes?.attached(endpoint, needs.engine) ?? endpoint,
      pending: async () => load()?.then(() => routes?.pending()),
      report: () => routes?.report() ?? {},
      hostUses: () => routes?.hostUses() ?? {},
      exitsBlocked: (ranges) => routes?.exitsBlocked(ranges),
      tenantProblems: () => routes?.tenantProblems() ?? [],
      status: () => routes?.status() ?? [],
    };
  },
});
