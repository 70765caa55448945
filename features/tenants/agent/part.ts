/**
 * The part that tells the packet filter what tenants reach on the fabric's machines (overlay/nft/tenant-floor.ts). It loads its
 * code when the fabric gets its first tenant. Until then the filter closes this node to tenants, and none is attached.
 */

import { detach } from "../../../base/defects/index.ts";
import { agentPart, connectionPart, dataplanePart, nodePart } from "../../../daemon/agent/index.ts";
import type { NodeFloor } from "./node-floor.ts";

export const tenantFloorPart = agentPart({
  name: "tenant floor",
  needs: { node: nodePart, connection: connectionPart, dataplane: dataplanePart },
  async open({ options, clock, log, teardown }, { node, connection, dataplane }) {
    let floor: NodeFloor | undefined;
    let loading: Promise<NodeFloor> | undefined;
    const load = () =>
      (loading ??= import("./node-floor.ts")
        .then(({ NodeFloor }) => {
          floor = new NodeFloor({
            node: node.name,
            https: options.https?.listen,
            clock,
            connection,
            dataplane,
          });
          connection.recordsChanged();
          dataplane.apply();
          return floor;
        })
        .catch((error: unknown) => {
          loading = undefined;
          throw error;
        }));
    const loadIfNeeded = async () => {
      if (dataplane.view.tenants.size > 0)
        await load().catch((error: unknown) => log.error({ error }, "load the floor of tenants"));
    };
    // The first registrations must have the records, and the views must start with the content of the previous run.
    await loadIfNeeded();
    teardown.add(
      "tenant floor",
      connection.fabric.onChange(() => detach("load the tenants' rules", loadIfNeeded())),
    );
    return {
      desired: (state) => floor?.desired(state) ?? state,
      async admit({ addresses }) {
        for (const ip of addresses) {
          const tenant = dataplane.tenants.ofAddress(ip);
          if (tenant !== undefined) await (await load()).admit(ip, tenant);
        }
      },
      applied(state) {
        if (floor) floor.applied = state;
      },
      records: () => floor?.records ?? [],
      report: () => floor?.report ?? {},
    };
  },
});
