/** The part behind `heddle status --fabric`, and the metrics of the whole fabric. */
import type { FabricStatusBackend } from "../../api/index.ts";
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
import { fabricMetrics } from "./meter.ts";
import type { FabricObserver, FabricObserverOptions } from "./observer.ts";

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

/** The backend of the fabric's status. Its code is loaded with the first request, which many servers never get. */
function fabricStatusBackend(options: FabricObserverOptions): FabricStatusBackend & { invalidate(): void } {
  let loading: Promise<FabricObserver> | undefined;
  const observer = () => {
    loading ??= import("./observer.ts").then((loaded) => new loaded.FabricObserver(options));
    return loading;
  };
  return {
    read: async (rights) => (await observer()).read(rights),
    invalidate: () =>
      void loading?.then(
        (loaded) => loaded.invalidate(),
        () => undefined,
      ),
  };
}
