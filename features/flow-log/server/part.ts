/** The part behind `heddle flows` on a server without an agent. */

import { controlPart, poolsPart, registryPart, serverPart } from "../../../daemon/server/index.ts";
import { lazyCollector } from "../collector/lazy-collector.ts";

export const flowLogPart = serverPart({
  name: "flow log",
  needs: { catalog: registryPart, sessions: controlPart, plan: poolsPart },
  open: ({ clock }, { catalog: { registry }, sessions: { control }, plan: { pools } }) => ({
    localApi: {
      flows: lazyCollector({
        clock,
        nodes: () => registry.nodes().flatMap(({ name, fabric }) => (fabric ? name : [])),
        ownerOf: (node) => registry.node(node)?.fabric?.tenant,
        networks: () => pools.networks(),
        ask: (node, json) => control.askAnyNode(node, json),
      }),
    },
  }),
});
