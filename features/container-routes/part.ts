/** The part that loads container-routes.ts with the first container that needs it. */
import { agentPart } from "../../daemon/agent/index.ts";
import type { NodeDesired } from "../../overlay/index.ts";
import type { ContainerRoutes } from "./container-routes.ts";

export const containerRoutesPart = agentPart({
  name: "container routes",
  open(context) {
    let desired: NodeDesired | undefined;
    let routes: Promise<ContainerRoutes> | undefined;
    const load = (isNeeded: boolean) => {
      if (isNeeded)
        routes ??= import("./container-routes.ts").then(
          ({ ContainerRoutes }) => new ContainerRoutes(context, () => desired),
        );
      return routes;
    };
    context.teardown.add("container routes", async () => (await routes)?.runner.close());
    return {
      value: load,
      desired(state) {
        desired = state;
        load(state.endpoints.some(({ routing }) => routing?.rules.length))
          ?.then(({ runner }) => runner.request())
          .catch((error: unknown) => context.log.error({ error }, "load the routes of containers"));
        return state;
      },
    };
  },
});
