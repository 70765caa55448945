/** Collects the facts for the rows `policies` and `bridge filter` of the status. */
import { type ComponentStatus, statusRow } from "../../../api/index.ts";
import type { Ip } from "../../../base/addr/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import type { Dataplane } from "../../../daemon/agent/index.ts";
import type { Kernel } from "../../../kernel/index.ts";
import { containerName } from "../../../plugins/index.ts";
import type { PolicyEndpoint } from "../kernel/filter-input.ts";
import type { PolicyFilter } from "../kernel/policy-filter.ts";
import { bridgeNetfilterOff, hasBridgeNetfilter } from "./bridge-netfilter.ts";
import type { FabricPolicies } from "./fabric-policies.ts";
import type { NodePods } from "./node-pods.ts";
import { type ClusterFacts, type MemberFacts, policyComponents } from "./policy-component.ts";

export interface StatusSources {
  readonly kernel: Kernel;
  readonly clock: Clock;
  readonly dataplane: Dataplane;
  readonly pods: NodePods;
  readonly filter: Pick<PolicyFilter, "status" | "restricts" | "audits">;
  readonly policies: FabricPolicies;
  readonly endpoints: readonly PolicyEndpoint[];
  readonly members: MemberFacts;
  readonly hasClusterPolicies: boolean;
  readonly runningMs: number;
}

/** Returns no row while there is nothing to enforce. */
export async function policyStatus(sources: StatusSources): Promise<readonly ComponentStatus[]> {
  const { kernel, pods, filter, policies, endpoints, members } = sources;
  const { problem, hasSegments } = filter.status;
  const restricted = (direction: "ingress" | "egress") =>
    endpoints.filter(({ ips }) => ips.some((ip) => filter.restricts(direction, ip))).length;
  const isAudited = (ip: Ip) => filter.audits("ingress", ip) || filter.audits("egress", ip);
  const rows = policyComponents({
    policies,
    ingress: restricted("ingress"),
    egress: restricted("egress"),
    audited: endpoints.filter(({ ips }) => ips.some(isAudited)).length,
    unknown: policies.all.some(({ isAudit }) => !isAudit)
      ? endpoints.filter(({ labels, pod }) => !labels && !pod).length
      : 0,
    problem,
    members,
    ...(pods.source && { cluster: await clusterFacts(sources, pods.source.cluster) }),
  });
  if (!hasSegments || (await hasBridgeNetfilter(kernel))) return rows;
  return [...rows, statusRow("bridge filter", [bridgeNetfilterOff])];
}

async function clusterFacts(sources: StatusSources, name: string): Promise<ClusterFacts> {
  const { kernel, clock, dataplane, pods, runningMs, hasClusterPolicies } = sources;
  const unknownPods = dataplane.endpoints
    .list()
    .filter(({ phase, request }) => phase === "attached" && pods.of(request) === "unknown")
    .map(({ request, createdAtMs }) => ({
      name: containerName(request),
      waitedMs: Math.min(runningMs, clock.wallMs() - createdAtMs),
    }));
  const uncopiedMs = hasClusterPolicies ? undefined : runningMs;
  return { name, uncopiedMs, unknownPods, hasIpvs: (await kernel.link("kube-ipvs0")) !== undefined };
}
