/** What the agent gives to its tracers. */
import type { NodeCluster } from "../kubernetes/agent/part.ts";
import type { LabelPolicies } from "./by-labels.ts";
import type { FloorSources } from "./floor.ts";
import type { TracerOptions } from "./tracer.ts";

export interface NodeSources extends Omit<TracerOptions, "judges" | "probes" | "clusterService"> {
  readonly policyFacts: () => LabelPolicies;
  readonly applied: FloorSources["applied"];
  readonly cluster: NodeCluster | undefined;
}
