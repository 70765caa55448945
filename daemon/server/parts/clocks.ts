/** The part that compares this server's clock with those of the other servers. */
import { problemRows } from "../../../api/index.ts";
import { every } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import { PrefixMirror } from "../../../store/index.ts";
import { reportLimits } from "../../process/limits.ts";
import { serverClockRow } from "../../process/status/clocks.ts";
import { ServerClocks, serverClocksPrefix } from "../reports/server-clocks.ts";
import { serverPart } from "../server-part.ts";
import { registryPart, storePart } from "./state.ts";
import { serverWatchPart } from "./watch.ts";

export const serverClocksPart = serverPart({
  name: serverClockRow,
  needs: { storage: storePart, catalog: registryPart, watch: serverWatchPart },
  async open({ clock, teardown }, { storage, catalog: { registry }, watch }) {
    const stored = await PrefixMirror.open(storage.store, serverClocksPrefix, clock);
    teardown.add("clocks of the servers", () => stored.close());
    const clocks = new ServerClocks(stored, clock);
    const compare = () => {
      const { self } = watch.roster;
      if (self)
        detach(
          "compare the servers' clocks",
          clocks.update(self, registry.contact().following ? registry.servers() : []),
        );
    };
    return {
      serve() {
        const timer = every(reportLimits.reportEveryMs, clock, compare);
        teardown.add("comparison of clocks", () => timer.cancel());
      },
      status: () => problemRows(serverClockRow, clocks.problems),
    };
  },
});
