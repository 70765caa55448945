/** The parts that only report, on several other parts. */
import { statusRow } from "../../../api/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import { serverReleaseComponents } from "../releases.ts";
import { serverMetrics } from "../server-meter.ts";
import { serverPart } from "../server-part.ts";
import { backendsPart } from "./backends.ts";
import { controlPart } from "./control.ts";
import { singletonsPart } from "./duties.ts";
import { storePart } from "./state.ts";

export const overviewPart = serverPart({
  name: "overview",
  needs: { storage: storePart, api: backendsPart, sessions: controlPart, singletons: singletonsPart },
  open({ options: { datacenter }, clock, parts }, { storage, api, sessions: { control }, singletons }) {
    const meters = parts.earlier("overviewMetrics");
    return {
      status: () => {
        const { following, lastContactMs } = api.registry.status();
        const engine = storage.location.spec;
        const lost: Problem = { code: "store-lost", facts: { kind: "own", engine, lastContactMs } };
        const problems = following ? storage.writes.problems() : [lost];
        // With several servers, one reclaims blocks and ends sessions.
        return [statusRow("store", problems, { ok: engine, details: { reclaims: singletons.working } })];
      },
      metrics: async () => {
        const metrics = await Promise.all([
          serverMetrics({ ...api, datacenter, clock, control, singletons, store: storage.times }),
          ...meters.map((read) => read()),
        ]);
        return metrics.flat();
      },
    };
  },
});

export const releasesPart = serverPart({
  name: "releases",
  needs: { api: backendsPart },
  open: (_context, { api: { registry } }) => ({
    status: (reason) => (reason === "report" ? [] : serverReleaseComponents(registry)),
  }),
});
