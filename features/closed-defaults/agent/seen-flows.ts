/** Reads the closing flows from conntrack, which has the open connections, and those that ended in the last two minutes. */
import { cidrContains, privateRanges } from "../../../base/addr/index.ts";
import type { Dataplane } from "../../../daemon/agent/index.ts";
import { type Connection, hasPorts, type Kernel } from "../../../kernel/index.ts";
import { loadFloorRefusal, type NodeDesired } from "../../../overlay/index.ts";
import { inLikelyDirection } from "../../flow-log/agent/picked-up.ts";
import { type ClosingFlow, closingFlowOf, examplesMax } from "../closing-flows.ts";

/** Keeps the answer below `answerMaxBytes` of the servers. */
const flowsMax = 1000;

export async function seenFlows(
  kernel: Pick<Kernel, "addresses" | "traffic">,
  { view, reconciler }: Pick<Dataplane, "view" | "reconciler">,
  state: NodeDesired,
): Promise<ClosingFlow[]> {
  const own = (await kernel.addresses()).map(({ ip }) => ip);
  const floorRefusal = await loadFloorRefusal();
  const siteRanges = [...privateRanges, ...(state.exitRanges ?? [])];
  const floor = { ...state, siteRanges, hostAddresses: new Set(own) };
  const facts = {
    isToSite({ protocol, source, destination, destinationPort: port }: Connection) {
      const from = state.networks.find(({ pools }) => pools.some((pool) => cidrContains(pool, source)));
      const opening = { protocol: hasPorts(protocol) ? protocol : ("other" as const), destination, port };
      return from !== undefined && floorRefusal(from, opening, floor)?.kind === "tenant-site";
    },
    networks: [...view.networks.values()],
    serviceRanges: state.serviceRanges ?? [],
    bridgeSubnets: (await reconciler.compare())?.hostBridges.map(({ subnet }) => subnet) ?? [],
    nodeAddresses: new Set([...own, ...view.nodes.values().flatMap(({ fabric }) => fabric?.underlay ?? [])]),
  };
  const byWay = new Map<string, Map<string, ClosingFlow>>();
  for await (const page of kernel.traffic.connections())
    for (const connection of page) {
      const flow = connection.isReplied && closingFlowOf(inLikelyDirection(connection), facts);
      if (!flow) continue;
      const examples = byWay.getOrInsert(`${flow.network} ${flow.way}`, new Map());
      if (examples.size < examplesMax) examples.set(flow.to, flow);
    }
  return [
    ...byWay
      .values()
      .flatMap((examples) => examples.values())
      .take(flowsMax),
  ];
}
