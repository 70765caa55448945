/** The part that reports pods to which no policy can apply, because the agent runs without `--kubernetes`. */
import { type ComponentStatus, statusRow } from "../../../../api/index.ts";
import { describeProblem, type Problem } from "../../../../base/problems/index.ts";
import { agentPart, dataplanePart } from "../../../../daemon/agent/index.ts";
import type { Endpoint } from "../../../../plugins/index.ts";
import { isOfCluster } from "../../../../policy/index.ts";
import { policyPart } from "../../../policy/agent/part.ts";
import { kubernetesPart } from "../part.ts";
import { podReference } from "./pod-reference.ts";

export const podsPart = agentPart({
  name: "pods",
  needs: { cluster: kubernetesPart, dataplane: dataplanePart, policies: policyPart },
  open(_context, { cluster, dataplane, policies }) {
    if (!cluster)
      return { status: () => unwatchedPods(dataplane.endpoints.list(), policies.all.some(isOfCluster)) };
    return {};
  },
});

/**
 * Returns the row `pods` of the status, for a node that has pods but no `--kubernetes`.
 * Such a cluster may have no NetworkPolicy, or another program may enforce it. So the row is a fault only if the servers
 * copy policies from Kubernetes, which shows that the operator relies on Heddle for them.
 */
export function unwatchedPods(
  endpoints: readonly Endpoint[],
  hasClusterPolicies: boolean,
): ComponentStatus[] {
  const pods = new Set(endpoints.flatMap(({ request }) => podReference(request)?.key ?? [])).size;
  if (pods === 0) return [];
  const problem: Problem = {
    code: "pods-unprotected",
    facts: { kind: "unwatched", pods, hasClusterPolicies },
  };
  return [
    statusRow("pods", hasClusterPolicies ? [problem] : [], {
      ok: describeProblem(problem),
      details: { pods },
    }),
  ];
}
