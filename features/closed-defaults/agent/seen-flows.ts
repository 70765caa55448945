/** Reads the closing flows from conntrack, which has the open connections, and those that ended in the last two minutes. */
import type { Cidr } from "../../../base/addr/index.ts";
import type { Dataplane } from "../../../daemon/agent/index.ts";
import type { Kernel } from "../../../kernel/index.ts";
import { inLikelyDirection } from "../../flow-log/agent/picked-up.ts";
import { type ClosingFlow, closingFlowOf } from "../closing-flows.ts";

/** The examples for one way of one network. A busy way must not displace the others. */
const examplesMax = 3;
/** Keeps the answer below `answerMaxBytes` of the servers. */
const flowsMax = 1000;

export async function seenFlows(
  kernel: Pick<Kernel, "addresses" | "traffic">,
  { view, reconciler }: Pick<Dataplane, "view" | "reconciler">,
  serviceRanges: readonly Cidr[],
): Promise<ClosingFlow[]> {
  const own = (await kernel.addresses()).map(({ ip }) => ip);
  const facts = {
    networks: [...view.networks.values()],
    serviceRanges,
    bridgeSubnets: (await reconciler.compare())?.hostBridges.map(({ subnet }) => subnet) ?? [],
    nodeAddresses: new Set([...own, ...view.nodes.values().flatMap(({ fabric }) => fabric?.underlay ?? [])]),
  };
  const byWay = new Map<string, Map<string, ClosingFlow>>();
  for await (const page of kernel.traffic.connections())
    for (const connection of page) {
      const flow = connection.isReplied && closingFlowOf(inLikelyDirection(connection), facts);
      if (!flow) continue;
      const examples = byWay.getOrInsert(`${flow.network} ${flow.way}`, new Map());
      if (examples.size < examplesMax) examples.set(JSON.stringify(flow), flow);
    }
  return [
    ...byWay
      .values()
      .flatMap((examples) => examples.values())
      .take(flowsMax),
  ];
}
