/** The part that admits further servers. It is the last one, because the store may move only while all parts serve. */
import { FabricError } from "../../../base/errors/index.ts";
import { storePart } from "../parts/state.ts";
import { serverPart } from "../server-part.ts";
import type { ServerAdmission } from "./admission.ts";
import { replicationPart } from "./part.ts";

export const admissionPart = serverPart({
  name: "admission of servers",
  needs: { replication: replicationPart, storage: storePart },
  open({ options }, { replication, storage }) {
    let isServing = false;
    let loading: Promise<ServerAdmission> | undefined;
    const load = () =>
      (loading ??= import("./admission.ts").then(
        ({ ServerAdmission }) => new ServerAdmission(options, replication, storage),
      ));
    return {
      serve() {
        isServing = true;
      },
      assertMayGrow: async () => void (await (await load()).assertPossible()),
      async admitServer(joining) {
        if (!isServing)
          throw new FabricError("CONTROL_UNAVAILABLE", "admit a server: this one is starting; try again");
        return JSON.stringify(await (await load()).admit(joining));
      },
    };
  },
});
