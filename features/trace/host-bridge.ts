/** Traces that have one end on a bridge of the host, such as docker0 (overlay/nft/separation.ts). */
import type { Trace } from "../../api/index.ts";
import { cidrContains, type Ip, isIp, parseIp } from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import type { TraceEnd } from "./facts.ts";
import { addressesInDocker } from "./find-container.ts";
import { conclude, failed } from "./hop.ts";
import type { AsyncPolicyJudge } from "./policy.ts";
import type { SideSources } from "./side.ts";
import { findTarget } from "./target.ts";

type Reconciler = SideSources["reconciler"];

const fix = "attach both containers to one network, or publish the port";

export function toHostBridge(reconciler: Reconciler): AsyncPolicyJudge {
  return async ({ side, from: { kind, network }, to }) => {
    if (side !== "sender" || kind !== "container" || !network?.separate || to.kind !== "outside")
      return undefined;
    const bridge = await bridgeOf([to.ip], reconciler);
    if (!bridge) return undefined;
    return { rule: `network ${network.name} is separate: its containers do not reach ${bridge.link}`, fix };
  };
}

/**
 * Returns undefined unless the sender is on such a bridge. Heddle cannot probe from there, so it reports only a refusal.
 * @throws DAEMON_TRACE_END if the network does not refuse the bridge
 */
export async function fromHostBridge(
  sources: SideSources,
  request: { readonly from: string; readonly to: string; readonly port?: number | undefined },
): Promise<Trace | undefined> {
  const { node, engine, reconciler, view } = sources;
  const { from, to, port } = request;
  const addresses = isIp(from) ? [parseIp(from)] : engine ? await addressesInDocker(from, engine) : [];
  const bridge = addresses.length > 0 && (await bridgeOf(addresses, reconciler));
  if (!bridge) return undefined;
  const { address, link } = bridge;
  const [place] = (await findTarget(sources, address, to, port)).places;
  const network = view().networks.get(place?.end.network ?? "");
  const closed = network?.policy === "internal" ? "internal" : network?.separate && "separate";
  if (!place || !closed)
    throw new FabricError(
      "DAEMON_TRACE_END",
      `trace from ${from}: it is on the bridge ${link}, and counts as its node for this target; trace from ${node}`,
    );
  const sender: TraceEnd = { kind: "outside", address, node, ...(!isIp(from) && { container: from }) };
  const refusal = failed(`network ${network?.name} is ${closed}: containers on ${link} do not reach it`, fix);
  return { from: sender, to: place.end, ...conclude([{ node, hop: "policy", ...refusal }], false) };
}

async function bridgeOf(addresses: readonly Ip[], reconciler: Reconciler) {
  const { hostBridges = [], addresses: own = [] } = (await reconciler.compare()) ?? {};
  for (const address of addresses) {
    const bridge = hostBridges.find(({ subnet }) => cidrContains(subnet, address));
    if (bridge && !own.some(({ ip }) => ip === address)) return { address, link: bridge.link };
  }
  return undefined;
}
