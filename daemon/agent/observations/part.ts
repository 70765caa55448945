/** The part for the faults that a node sees on its own host: full neighbour tables, a taken address, and removed files. */
import { problemRows } from "../../../api/index.ts";
import { every } from "../../../base/clock/index.ts";
import { isSocket } from "../../../control/index.ts";
import { systemHost } from "../../../host/index.ts";
import { observationLimits, reportLimits } from "../../process/limits.ts";
import { agentPart } from "../agent-part.ts";
import { connectionPart } from "../connection/part.ts";
import { dataplanePart } from "../dataplane/part.ts";
import { nodePart, underlayPart } from "../node/part.ts";
import type { ConflictWatch } from "./conflict-watch.ts";
import { IdentityCopies } from "./identity-copies.ts";
import { NeighbourTables } from "./kernel-tables.ts";

export const observationsPart = agentPart({
  name: "observations",
  needs: { node: nodePart, underlay: underlayPart, connection: connectionPart, dataplane: dataplanePart },
  open(context, { node, underlay, connection: { client }, dataplane }) {
    const { options, kernel, clock, log, teardown } = context;
    const host = systemHost();
    const neighbours = new NeighbourTables(host, clock);
    let conflicts: ConflictWatch | undefined;
    const askLan = async () => {
      // A node that is alone sends nothing to its LAN.
      if (!conflicts && dataplane.view.nodes.size < 2 && options.servers.every(isSocket)) return;
      conflicts ??= new (await import("./conflict-watch.ts")).ConflictWatch({
        kernel,
        clock,
        node: node.name,
        underlay: () => underlay.addresses,
        view: () => dataplane.view,
      });
      await conflicts.turn();
    };
    return {
      serve() {
        const copies = new IdentityCopies(options.dataDir, () => client.state.connected);
        const timers = [
          every(reportLimits.reportEveryMs, clock, () => copies.refresh()),
          every(observationLimits.conflictTurnMs, clock, () =>
            askLan().catch((error: unknown) => log.debug({ error }, "ask the LAN for the node's address")),
          ),
        ];
        teardown.add("observations", () => {
          for (const timer of timers) timer.cancel();
          copies.close();
          conflicts?.close();
        });
      },
      status() {
        return [
          ...problemRows("neighbours", neighbours.findings()),
          ...problemRows("address conflict", conflicts?.findings() ?? []),
        ];
      },
    };
  },
});
