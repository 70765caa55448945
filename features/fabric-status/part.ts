/** The part behind `heddle status --fabric`, and the metrics of the whole fabric. */
import {
  backendsPart,
  backupsPart,
  federationPart,
  nodeReportsPart,
  poolsPart,
  serverPart,
  serverReleaseComponents,
  serverWatchPart,
  storePart,
} from "../../daemon/server/index.ts";
import { isGathering } from "../../ipam/index.ts";
import { allRights } from "../../registry/index.ts";
import { fabricStatusBackend } from "./backend.ts";
import { fabricMetrics } from "./meter.ts";

export const fabricStatusPart = serverPart({
  name: "fabric status",
  needs: {
    storage: storePart,
    plan: poolsPart,
    federation: federationPart,
    reports: nodeReportsPart,
    watch: serverWatchPart,
    api: backendsPart,
    backups: backupsPart,
  },
  open({ clock }, { storage, plan: { pools }, federation, reports, watch, api, backups }) {
    const { registry, writer, fabric, bgp, authorities } = api;
    const fabricStatus = fabricStatusBackend({
      registry,
      watch,
      reports,
      fabric,
      authorities,
      federation,
      backups,
      releases: () =>
        serverReleaseComponents({ registry, writer, pools, bgp, federation, store: storage.store, clock }),
      isRecovering: () => isGathering(storage.store),
      clock,
    });
    return {
      backends: { fabricStatus },
      serverForgotten: fabricStatus.invalidate,
      overviewMetrics: async () => fabricMetrics(await fabricStatus.read(allRights)),
    };
  },
});
