/** `/v1/heddle/policies`: network policies, in the form of Kubernetes' NetworkPolicy. */
import * as z from "zod";
import { empty, json, models, type Operation, operation } from "../../../api/index.ts";
import { listedPolicyShape } from "../../../policy/index.ts";
import type { StoredPolicies } from "./stored-policies.ts";

const policy = listedPolicyShape.register(models, {
  id: "NetworkPolicy",
  description:
    "Kubernetes' NetworkPolicy; its namespace is a network, `default` or a tenant's main network when not named, or CLUSTER:NAMESPACE for a copy from Kubernetes.",
});

export function policyOperations(policies: Pick<StoredPolicies, "of">): readonly Operation[] {
  return [
    operation({
      id: "listPolicies",
      needs: "tenant:read",
      method: "GET",
      path: "/v1/heddle/policies",
      summary: "All network policies, also those of Kubernetes clusters.",
      answers: { 200: { description: "Policies by scope and name.", schema: z.array(policy) } },
      handle: async (call) => json(call, await (await policies.of(call.rights())).policies()),
    }),
    operation({
      id: "applyPolicies",
      needs: "tenant:write",
      method: "POST",
      path: "/v1/heddle/policies",
      summary: "Creates network policies, or replaces those of the same network and name.",
      query: z.strictObject({
        needs: z
          .literal("annotations")
          .optional()
          .describe("Has no effect. The commands of release 0.10.0 send it."),
      }),
      body: z.array(policy).min(1),
      answers: { 204: { description: "The policies are stored; nodes apply them immediately." } },
      handle: async (call, { body }) => {
        await (await policies.of(call.rights())).applyPolicies(body);
        return empty(204);
      },
    }),
    operation({
      id: "removePolicy",
      needs: "tenant:write",
      method: "DELETE",
      path: "/v1/heddle/policies/{policy}",
      summary: "Removes a network policy.",
      argument: {
        description:
          "Network and name, separated by a slash; or `CLUSTER:*` for all policies of a Kubernetes cluster that has left the fabric.",
      },
      answers: { 204: { description: "It is gone." } },
      handle: async (call) => {
        const { rest } = call;
        const stored = await policies.of(call.rights());
        const slash = rest.lastIndexOf("/");
        if (slash < 0 && rest.endsWith(":*")) await stored.removeClusterPolicies(rest.slice(0, -2));
        else await stored.removePolicy(rest.slice(0, Math.max(slash, 0)), rest.slice(slash + 1));
        return empty(204);
      },
    }),
    operation({
      id: "removePolicies",
      needs: "tenant:write",
      method: "POST",
      path: "/v1/heddle/policy-removals",
      summary: "Removes several network policies in one change, and skips those that do not exist.",
      body: z.strictObject({
        policies: z.array(z.string().regex(/^[^/]+\/[^/]+$/, "expected NETWORK/NAME")).min(1),
      }),
      answers: { 204: { description: "They are gone." } },
      handle: async (call, { body }) => {
        await (await policies.of(call.rights())).removePolicies(body.policies);
        return empty(204);
      },
    }),
  ];
}
