/** Gives the tracer its judges and probes. The part loads this module, and with it all hops, at the first trace. */

import { TenantView } from "../../base/tenancy/index.ts";
import { readMessage } from "../../daemon/agent/index.ts";
import { echo, tryConnect } from "../../kernel/index.ts";
import { TracePace } from "./admission.ts";
import { byLabels, withinSegments } from "./by-labels.ts";
import { readClusterService } from "./cluster-address.ts";
import { byFloor } from "./floor.ts";
import { toHostBridge } from "./host-bridge.ts";
import type { NodeSources } from "./node-sources.ts";
import { byNetworks } from "./policy.ts";
import { nodeQuestion } from "./questions.ts";
import { tenantSources } from "./tenant-sources.ts";
import { senderName, type TenantTrace, traceOfTenant, withoutText } from "./tenant-tracer.ts";
import { Tracer } from "./tracer.ts";

export function openTracer(given: NodeSources): Pick<Tracer, "trace" | "answer"> {
  const whole = { ...given, pace: new TracePace(given.clock) };
  const tracer = tracerOf(whole);
  const ofTenant = (tenant: string): TenantTrace => {
    const networks = TenantView.among(whole.view().networks.values(), tenant);
    const sources: NodeSources = {
      ...tenantSources(whole, networks),
      ask: (node, json) => whole.ask(node, JSON.stringify({ ...JSON.parse(json), tenant })),
      // The receiver may be in a shared network, whose containers the restricted facts lack.
      async receive(node, question) {
        const found = await tracer.receive(node, question);
        const isOwn = found.own?.kind === "container" && networks.owns(found.own.network);
        return isOwn ? found : { hops: found.hops.map(withoutText) };
      },
    };
    return { tracer: tracerOf(sources), sources, networks };
  };
  return {
    trace: (request, caller) =>
      caller.tenant === undefined
        ? tracer.trace(request, caller)
        : traceOfTenant(ofTenant(caller.tenant), request, caller),
    async answer(json) {
      const question = readMessage(nodeQuestion, json);
      if (!("from" in question) || question.tenant === undefined) return tracer.answer(json);
      const own = ofTenant(question.tenant);
      return own.tracer.answer(
        JSON.stringify({ ...question, from: await senderName(question.from, own.sources) }),
      );
    },
  };
}

function tracerOf({ policyFacts, cluster, applied, ...sources }: NodeSources): Tracer {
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
