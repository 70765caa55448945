/** `heddle trace` on this node: its own traces, and the questions of other nodes. */
import type { Clock } from "../../../base/clock/index.ts";
import { askOtherNode, type ControlClient, type ControlClientOptions } from "../../../control/index.ts";
import type { ExplainQuestion, Explanation } from "../../../dns/index.ts";
import { systemHost } from "../../../host/index.ts";
import { echo, type Kernel, tryConnect } from "../../../kernel/index.ts";
import type { EngineClient } from "../../../plugins/index.ts";
import type { Log } from "../../process/log.ts";
import type { Dataplane } from "../dataplane/dataplane.ts";
import type { RangeWatch } from "../host/range-watch.ts";
import type { NodePolicies } from "../policy/node-policies.ts";
import { byLabels, withinSegments } from "./by-labels.ts";
import { byNetworks } from "./policy.ts";
import type { ServiceSources } from "./service.ts";
import { Tracer } from "./tracer.ts";

export interface TracingParts extends Pick<ControlClientOptions, "servers" | "trust"> {
  readonly client: ControlClient;
  readonly clock: Clock;
  readonly log: Log;
  readonly kernel: Kernel;
  readonly dataplane: Dataplane;
  readonly policies: Pick<NodePolicies, "facts">;
  readonly services: ServiceSources["services"];
  readonly engine: EngineClient | undefined;
  readonly vxlanPort: number;
  readonly ranges: Pick<RangeWatch, "kept">;
  readonly names: { explain(question: ExplainQuestion): Promise<Explanation> };
}

export function openTracer(parts: TracingParts): Tracer {
  const { client, kernel, dataplane, engine, vxlanPort, names, policies, services } = parts;
  const { endpoints, reconciler, bgp } = dataplane;
  return new Tracer({
    node: client.node.name,
    clock: parts.clock,
    log: parts.log,
    host: systemHost(),
    view: () => dataplane.view,
    paths: () => dataplane.paths,
    keptRanges: () => parts.ranges.kept,
    explain: (question) => names.explain(question),
    judges: [
      byNetworks,
      withinSegments(
        byLabels(() => policies.facts()),
        kernel,
      ),
    ],
    probes: { echo, tryConnect },
    ask: (target, json) => askOtherNode(client, parts, { target, json }),
    ...{ kernel, endpoints, reconciler, engine, vxlanPort, bgp, services },
  });
}
