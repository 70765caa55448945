/** The part that admits further servers. It is the last one, because the store may move only while all parts serve. */
import { FabricError } from "../../../base/errors/index.ts";
import { levelOf, releaseAt } from "../../../control/index.ts";
import { levels } from "../../../store/index.ts";
import type { ServerAdmission } from "../replication/admission.ts";
import { replicationPart } from "../replication/part.ts";
import { serverPart } from "../server-part.ts";
import { settingsPart } from "./settings.ts";
import { storePart } from "./state.ts";

export const admissionPart = serverPart({
  name: "admission of servers",
  needs: { replication: replicationPart, storage: storePart, settings: settingsPart },
  open({ options, teardown }, { replication, storage, settings }) {
    let isServing = false;
    let loading: Promise<ServerAdmission> | undefined;
    const load = () =>
      (loading ??= import("../replication/admission.ts").then(
        ({ ServerAdmission }) =>
          new ServerAdmission({ ...options, acl: settings.acl ?? "off" }, replication, storage),
      ));
    teardown.add("admission of servers", async () => (await loading)?.close());
    return {
      serve() {
        isServing = true;
      },
      assertMayGrow: async () => {
        await (await load()).assertPossible();
      },
      async admitServer(joining) {
        if (!isServing)
          throw new FabricError("CONTROL_UNAVAILABLE", "admit a server: this one is starting; try again");
        // Earlier releases send no version, so the previous one cannot be told from those that would ignore restrictions.
        if (levelOf(joining.version) < levels.own)
          throw new FabricError(
            "CONTROL_PROTOCOL",
            `admit server "${joining.name}": a server of ${releaseAt(levels.own)} admits only servers of that release`,
            { fix: `upgrade Heddle on that host to ${releaseAt(levels.own)}` },
          );
        return JSON.stringify(await (await load()).admit(joining));
      },
    };
  },
});
