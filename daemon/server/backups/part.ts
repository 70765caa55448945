/** The part that records backups, and restores user data from them. The code of the restore loads at its first use. */
import type { BackupBackend } from "../../../api/index.ts";
import { poolsPart, registryPart, storePart } from "../parts/state.ts";
import { type PolicyChange, serverPart } from "../server-part.ts";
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
        const changePolicies = async (change: PolicyChange) =>
          parts.hooks.find((hooks) => hooks.changePolicies)?.changePolicies?.(change);
        const kvValueBytesMax = options.limits?.registry?.kvValueBytesMax;
        const target = { ...catalog, store, pools, changePolicies, kvValueBytesMax };
        const result = await restoreUserData(target, request);
        if (!request.isDryRun) log.info(result.counts, "restored user data from a backup");
        return result;
      },
    };
    return { value: backupLog, backends: { backups } };
  },
});
