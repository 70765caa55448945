/** The part behind `heddle status --fabric`, and the metrics of the whole fabric. */

import { detach } from "../../base/defects/index.ts";
import {
  backendsPart,
  backupsPart,
  federationPart,
  nodeReportsPart,
  serverPart,
  serverReleaseComponents,
  serverWatchPart,
  storePart,
} from "../../daemon/server/index.ts";
import { runningRecovery } from "../../ipam/index.ts";
import { allRights, type Rights } from "../../registry/index.ts";
import { fabricMetrics } from "./meter.ts";
import type { FabricObserver, FabricObserverOptions } from "./observer.ts";

export const fabricStatusPart = serverPart({
  name: "fabric status",
  needs: {
    storage: storePart,
    federation: federationPart,
    reports: nodeReportsPart,
    watch: serverWatchPart,
    api: backendsPart,
    backups: backupsPart,
  },
  open({ clock }, { storage, federation, reports, watch, api, backups }) {
    const { registry, fabric, authorities } = api;
    const { read, invalidate } = lazyObserver({
      registry,
      watch,
      reports,
      fabric,
      authorities,
      federation,
      backups,
      releases: async () => serverReleaseComponents(registry),
      recovery: () => runningRecovery(storage.store),
      clock,
    });
    return {
      operations: async () => (await import("./routes.ts")).fabricStatusOperations(read),
      tenantProblems: async (tenants) =>
        (await import("./owned-problems.ts")).ownedProblems({ registry, reports, fabric }, tenants),
      serverForgotten: invalidate,
      overviewMetrics: async () => fabricMetrics(await read(allRights)),
    };
  },
});

/** Loads the observer with the first request for the status, which many servers never get. */
function lazyObserver(options: FabricObserverOptions) {
  let loading: Promise<FabricObserver> | undefined;
  const observer = () => {
    loading ??= import("./observer.ts").then((loaded) => new loaded.FabricObserver(options));
    return loading;
  };
  return {
    read: async (rights: Rights) => (await observer()).read(rights),
    invalidate: () =>
      detach(
        "refresh the status of the fabric",
        loading?.then(
          (loaded) => loaded.invalidate(),
          () => undefined,
        ),
      ),
  };
}
