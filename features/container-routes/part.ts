/** The part that loads container-routes.ts with the first container that needs it. */
import { problemRows } from "../../api/index.ts";
import { agentPart } from "../../daemon/agent/index.ts";
import type { NodeDesired } from "../../overlay/index.ts";
import type { ContainerRoutes } from "./container-routes.ts";

export const containerRoutesPart = agentPart({
  name: "container routes",
  open(context) {
    let desired: NodeDesired | undefined;
    let routes: Promise<ContainerRoutes> | undefined;
    let loaded: ContainerRoutes | undefined;
    const load = (isNeeded: boolean) => {
      if (isNeeded)
        routes ??= import("./container-routes.ts").then(
          ({ ContainerRoutes }) => (loaded = new ContainerRoutes(context, () => desired)),
        );
      return routes;
    };
    context.teardown.add("container routes", async () => (await routes)?.runner.close());
    return {
      value: load,
      status: () => problemRows("container routes", loaded?.problems ?? []),
      async attached(endpoint) {
        try {
          if (endpoint.routing?.rules.length) {
            const opened = await load(true);
            if (desired) await opened?.prepare(endpoint, desired);
          }
        } catch (error) {
          context.log.warn({ error }, "route a container before its start");
        }
        return endpoint;
      },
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
