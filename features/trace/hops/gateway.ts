/** The hop of a destination in the range of a route. */
import { shellWord } from "../../../base/text/index.ts";
import { failed, type HopKind, passed, warning } from "../hop.ts";

export const gateway: HopKind = {
  hop: "gateway",
  judge: ({ own, routed }) => {
    if (!routed) return undefined;
    const { range } = routed;
    if (routed.kind === "not admitted") {
      const [client, option] =
        own.kind === "container" ? [`network ${own.network}`, "--network"] : ["the hosts", "--nodes"];
      return warning(
        `the route ${range} does not admit ${client}, so the packet takes this node's own routes`,
        `if it needs a gateway, the operator can admit it with ${option} of \`heddle route update ${shellWord(range)}\``,
      );
    }
    if (routed.isUnserved || routed.gateway === undefined)
      return failed(
        `the route ${range} has no working gateway`,
        `see \`heddle route show ${shellWord(range)}\``,
      );
    const way = routed.kind === "exit" ? "which is this node" : "through the tunnel to it";
    return passed(
      `the route ${range} leads to gateway ${routed.gateway}, ${way}; the range sees the gateway's address`,
    );
  },
};
