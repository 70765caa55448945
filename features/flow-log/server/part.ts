/** The part behind `heddle flows` on a server without an agent. */

import { controlPart, registryPart, serverPart } from "../../../daemon/server/index.ts";
import { lazyCollector } from "../collector/lazy-collector.ts";

export const flowLogPart = serverPart({
  name: "flow log",
  needs: { catalog: registryPart, sessions: controlPart },
  open: ({ clock }, { catalog: { registry }, sessions: { control } }) => ({
    localApi: {
      flows: lazyCollector({
        clock,
        nodes: () => registry.nodes().flatMap(({ name, fabric }) => (fabric ? name : [])),
        ask: (node, json) => control.askAnyNode(node, json),
      }),
    },
  }),
});
