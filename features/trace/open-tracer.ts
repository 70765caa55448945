/** Gives the tracer its judges and probes. The part loads this module, and with it all hops, at the first trace. */
import { echo, tryConnect } from "../../kernel/index.ts";
import type { NodeCluster } from "../kubernetes/agent/part.ts";
import { byLabels, type LabelPolicies, withinSegments } from "./by-labels.ts";
import { readClusterService } from "./cluster-address.ts";
import { byFloor, type FloorSources } from "./floor.ts";
import { toHostBridge } from "./host-bridge.ts";
import { byNetworks } from "./policy.ts";
import { Tracer, type TracerOptions } from "./tracer.ts";

export interface NodeSources extends Omit<TracerOptions, "judges" | "probes" | "clusterService"> {
  readonly policyFacts: () => LabelPolicies;
  readonly applied: FloorSources["applied"];
  readonly cluster: NodeCluster | undefined;
}

export function openTracer({ policyFacts, cluster, applied, ...sources }: NodeSources): Tracer {
  return new Tracer({
    ...sources,
    judges: [
      byNetworks,
      byFloor({ ...sources, applied }),
      toHostBridge(sources.reconciler),
      withinSegments(byLabels(policyFacts), sources.kernel),
    ],
    probes: { echo, tryConnect },
    clusterService: cluster && ((address, port) => readClusterService(cluster, address, port)),
  });
}
