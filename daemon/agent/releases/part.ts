/** The part that reports the row `releases`. */
import type { ControlState } from "../../../control/index.ts";
import { releaseComponent } from "../../process/release-component.ts";
import { readServerReport } from "../../process/status/shares.ts";
import { agentPart } from "../agent-part.ts";
import { connectionPart } from "../connection/part.ts";
import { dataplanePart } from "../dataplane/part.ts";

export const releasesPart = agentPart({
  name: "releases",
  needs: { connection: connectionPart, dataplane: dataplanePart },
  open: ({ startServer }, { connection, dataplane }) => ({
    // A server in the same process reports this row itself.
    status: (reason) =>
      startServer || reason === "report"
        ? []
        : [releaseComponent(reportedServers(connection.client.state), dataplane.view.nodes.values())],
  }),
});

/** Until the first report arrives, the agent knows only its own server. */
function reportedServers({ welcome, serverReport }: ControlState): readonly { readonly version: string }[] {
  const reported = readServerReport(serverReport)?.servers ?? [];
  return reported.length > 0 || !welcome ? reported : [welcome];
}
