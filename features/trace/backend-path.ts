/** The two paths that no route of Heddle describes: frames within a layer-2 segment, and routes learned by BGP. */

import { cidrContains, cidrOverlaps, cidrPrefix, familyOf } from "../../base/addr/index.ts";
import type { FabricView, NodePath } from "../../daemon/agent/index.ts";
import type { SharedRange } from "../../host/index.ts";
import type { Kernel } from "../../kernel/index.ts";
import {
  backendOf,
  type Comparison,
  fabricMtu,
  floodPath,
  hasSegment,
  mainTable,
  underlayMtu,
} from "../../overlay/index.ts";
import type { NodeBgp } from "../bgp/agent/node-bgp.ts";
import type { PathFacts, TraceEnd } from "./facts.ts";
import type { FoundInterface } from "./find-container.ts";
import { type PathSources, readPath, type SourcedPath } from "./path.ts";

export interface BackendSources {
  readonly kernel: Kernel;
  readonly view: () => FabricView;
  readonly paths: () => readonly NodePath[];
  /** Parts of the pools that the host keeps for itself. */
  readonly keptRanges: () => readonly SharedRange[];
  readonly bgp: Pick<NodeBgp, "components">;
}

interface PathQuestion {
  readonly own: TraceEnd;
  readonly other: TraceEnd;
  /** The interface of `own`, if that is a container. */
  readonly link: FoundInterface["link"] | undefined;
  readonly compared: Comparison | undefined;
}

/** Reads the path from one end to the other, whatever the backend of its network. */
export async function readBackendPath(
  sources: BackendSources,
  { own, other, link, compared }: PathQuestion,
): Promise<SourcedPath> {
  const { kernel, view } = sources;
  const { pools, networks, nodes } = view();
  const routed = await readPath(other.address, {
    kernel,
    compared,
    pools,
    ...tunnelFacts(sources, own, other),
  });
  const network = networks.get(other.network ?? "");
  if (!network || !compared || other.node === own.node) return routed;
  // The route of a segment covers its whole pool, also the unclaimed addresses.
  if (other.node === undefined)
    return hasSegment(network) ? { kind: "none", entries: [], mtu: routed.mtu } : routed;
  if (backendOf(network)?.usesBgp && routed.kind === "none")
    return { ...routed, ...(await readLearned(sources, other)) };
  const bridge = own.network === other.network ? link?.segment?.bridge.name : undefined;
  if (bridge === undefined) return { ...routed, ...yieldedBlock(sources, other) };
  const flood = floodPath(bridge, nodes.get(other.node)?.fabric?.underlay ?? [], compared);
  return {
    ...(flood ? { kind: "segment", ...flood } : { kind: "none", entries: [] }),
    chosen: { link: bridge },
    mtu: fabricMtu(underlayMtu(compared.self, compared), compared.self.underlay),
    ...(routed.uplink !== undefined && { uplink: routed.uplink }),
  };
}

function yieldedBlock(
  { view, keptRanges }: BackendSources,
  { node = "", address }: TraceEnd,
): Pick<PathFacts, "yielded"> {
  const block = view()
    .prefixes.get(node)
    ?.find(({ cidr }) => cidrContains(cidr, address))?.cidr;
  const kept = block && keptRanges().find(({ cidr }) => cidrOverlaps(cidr, block));
  return kept ? { yielded: { block, use: kept.use } } : {};
}

/** Returns whether `own` must use WireGuard, and the results of the probes to the node of `other`. */
export function tunnelFacts(
  { view, paths }: BackendSources,
  own: TraceEnd,
  other: TraceEnd,
): Pick<PathSources, "isEncrypted" | "probed"> {
  const network = view().networks.get(own.network ?? "");
  const isEncrypted = network !== undefined && backendOf(network)?.encrypts === true;
  return { isEncrypted, probed: paths().find(({ node }) => node === other.node) };
}

/** Containers do not use a route that is less specific than the pool: see overlay/plan/pool-entries.ts. */
async function readLearned(
  { kernel, view, bgp }: BackendSources,
  { address }: TraceEnd,
): Promise<Pick<PathFacts, "kind" | "bgp">> {
  const pool = view().pools.find((each) => cidrContains(each, address));
  const routes = await kernel.routes({ table: mainTable, family: familyOf(address) });
  const [route] = routes
    .filter(({ to }) => cidrContains(to, address) && cidrPrefix(to) >= (pool ? cidrPrefix(pool) : 0))
    .toSorted((a, b) => cidrPrefix(b.to) - cidrPrefix(a.to) || (a.metric ?? 0) - (b.metric ?? 0));
  const [sessions] = await bgp.components();
  return { kind: "bgp", bgp: { route, sessions } };
}
