/**
 * The part between the node and the status of the fabric. It reports the node's rows that are not `ok`, shows the
 * redundancy that its server reports, compares their clocks, and answers `/v1/heddle/status/fabric` on an agent without a server of its own.
 */

import { statSync } from "node:fs";
import { type ApiOptions, problemRows } from "../../../api/index.ts";
import { every } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import { observationLimits, reportLimits } from "../../process/limits.ts";
import { clockRow } from "../../process/status/clocks.ts";
import { RowWatch } from "../../process/status/row-watch.ts";
import {
  type NodeStatus,
  readServerReport,
  serversOwnRow,
  statusShare,
} from "../../process/status/shares.ts";
import { agentPart } from "../agent-part.ts";
import { connectionPart } from "../connection/part.ts";
import { rightsPart } from "../connection/rights-part.ts";
import { ClockWatch } from "./clock-watch.ts";
import { nodeStatus } from "./node-status.ts";
import { ownTokenProblems } from "./own-token.ts";

/** These rows repeat what servers know themselves. */
const ofServers = ["server", "redundancy", "links", "releases", "public addresses", clockRow];

export const statusPart = agentPart({
  name: "redundancy",
  needs: { connection: connectionPart, rights: rightsPart },
  open({ options, startServer, clock, teardown, parts }, { connection, rights }) {
    const { client, trust } = connection;
    const watch = new RowWatch();
    let share: NodeStatus | undefined;
    let readings = 0;
    let announced = "";
    // Each new certificate replaces a file in this directory.
    const certifiedMs = statSync(connection.identityDirectory, { throwIfNoEntry: false })?.mtimeMs ?? 0;
    const clocks = new ClockWatch(clock, certifiedMs);
    const serverReport = () => readServerReport(client.state.serverReport);
    const clockFindings = () => {
      const { connected, welcome, error } = client.state;
      const name = welcome?.server ?? "";
      return clocks.update(connected ? { server: { name, clock: serverReport()?.clock } } : { error });
    };
    const read = async () => {
      const rows = (await parts.status("report")).filter(({ name }) => !ofServers.includes(name));
      // The margin keeps a difference at the limit from causing one renewal after another.
      if (clocks.share && !clocks.share.difference)
        detach(
          "renew the node's certificate",
          trust?.clocksAgree(1.25 * observationLimits.clockDifferenceMaxMs),
        );
      const failing = watch.update(rows, clock.wallMs());
      // A row counts from its second reading. A report before that would call a node well that is not.
      const isUnwell = rows.some(({ state }) => state === "degraded" || state === "failed");
      if (++readings === 1 && isUnwell && failing.length === 0) return;
      share = nodeStatus(rows, failing, trust?.untilMs);
      const current = JSON.stringify([share, clocks.share]);
      if (current !== announced) connection.reportChanged();
      announced = current;
    };
    const fabricStatus: NonNullable<ApiOptions["fabricStatus"]> = async (request, rightsOf) => {
      const { askForFabricStatus } = await import("./ask-servers.ts");
      const ownToken = rights.aclToken.current;
      return askForFabricStatus(
        {
          ...options,
          servers: connection.servers.all(),
          client,
          trust,
          clock,
          parts,
          ownToken,
          rightsOf,
        },
        request,
      );
    };
    return {
      value: { fabricStatus },
      serve() {
        const timer = every(reportLimits.reportEveryMs, clock, read);
        teardown.add("status report", () => timer.cancel());
        detach("report the node's status", read());
      },
      report: () => ({
        ...(share && { [statusShare]: share }),
        ...(clocks.share && { [clockRow]: clocks.share }),
      }),
      status() {
        // A server in the same process reports this row itself.
        const row = startServer ? undefined : serverReport()?.redundancy;
        return [
          ...serversOwnRow("redundancy", row),
          ...problemRows(clockRow, clockFindings()),
          ...problemRows("acl token", ownTokenProblems(rights.own.known?.spec, clock.wallMs())),
        ];
      },
    };
  },
});
