/** The part that records backups, and restores user data from them. The code of the restore loads at its first use. */
import type { BackupBackend, ServerBackends } from "../../../api/index.ts";
import { poolsPart, registryPart, storePart } from "../parts/state.ts";
import { serverPart } from "../server-part.ts";
import { BackupLog } from "./backup-log.ts";

export const backupsPart = serverPart({
  name: "backups",
  needs: { storage: storePart, catalog: registryPart, plan: poolsPart },
  open({ options, clock, log, parts, teardown }, { storage: { store }, catalog, plan: { pools } }) {
    const backupLog = new BackupLog(store, clock);
    teardown.add("log of backups", () => backupLog.close());
    const backups: BackupBackend = {
      record: (server, outcome) => backupLog.record(server, outcome),
      unwatch: (server) => backupLog.unwatch(server),
      async restore(request) {
        const { restoreUserData } = await import("./restore.ts");
        const { policies, setRecords }: Required<Pick<ServerBackends, "policies" | "setRecords">> =
          Object.assign({}, ...parts.hooks.map(({ backends }) => backends));
        const kvValueBytesMax = options.limits?.registry?.kvValueBytesMax;
        const target = { ...catalog, store, pools, policies, setRecords, kvValueBytesMax };
        const result = await restoreUserData(target, request);
        if (!request.isDryRun) log.info(result.counts, "restored user data from a backup");
        return result;
      },
    };
    return { value: backupLog, backends: { backups } };
  },
});
