/** The part behind `heddle route`. While the fabric has no route, it only watches one absent key. */
import { backendsPart, nodeReportsPart, serverPart, storePart } from "../../../daemon/server/index.ts";
import { routedRanges, routesKey } from "../../../registry/index.ts";
import { PrefixMirror, storeAddresses } from "../../../store/index.ts";
import type { RouteDirectory } from "./directory.ts";

export const routesPart = serverPart({
  name: "routes",
  needs: { storage: storePart, api: backendsPart, reports: nodeReportsPart },
  async open({ options, clock, teardown }, { storage: { store }, api: { registry, fabric }, reports }) {
    const mirror = await PrefixMirror.open(store, routesKey, clock);
    teardown.add("routes", () => mirror.close());
    const ranges = () => routedRanges(mirror.records.get(""));
    let opened: Promise<RouteDirectory> | undefined;
    const routes = () =>
      (opened ??= import("./directory.ts").then(
        (loaded) =>
          new loaded.RouteDirectory({
            store,
            storeAddresses: () => storeAddresses(options.store),
            clock,
            registry,
            reports,
            networks: fabric.networks,
          }),
      ));
    return {
      value: routes,
      routedRanges: ranges,
      operations: async () => (await import("./routes.ts")).routeOperations(await routes()),
      status: async () => (mirror.records.size > 0 ? (await routes()).status(mirror.records.get("")) : []),
    };
  },
});
