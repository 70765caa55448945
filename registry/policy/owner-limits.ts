/**
 * Limits the policies of one owner together, because many small policies cost a node as much as a large one. Only a change
 * that raises a sum is refused, so stored policies can be applied again and reduced. Pure.
 */
import { FabricError } from "../../base/errors/index.ts";
import {
  groupIdsOf,
  isLargePolicy,
  type KubernetesPolicy,
  patternsOfRule,
  policyOf,
} from "../../policy/index.ts";

export const ownerPolicyLimits = {
  /** Network policies above 64 KiB, of the operator and of each tenant. Every node keeps all of them in memory. */
  largePoliciesMax: 16,
  /** Rules in all network policies of a tenant. */
  tenantRulesMax: 2000,
  /** Different selectors of peers, named ports and lists of DNS names in all network policies of a tenant. Each can match all its containers. */
  tenantSelectorsMax: 1000,
} as const;

interface Sum {
  readonly limit: keyof typeof ownerPolicyLimits;
  readonly noun: string;
  readonly of: (policies: readonly KubernetesPolicy[]) => number;
}

const ofEveryOwner: readonly Sum[] = [
  { limit: "largePoliciesMax", noun: "policies above 64 KiB", of: (all) => all.filter(isLargePolicy).length },
];
const ofTenants: readonly Sum[] = [
  ...ofEveryOwner,
  {
    limit: "tenantRulesMax",
    noun: "rules",
    of: (all) => all.reduce((sum, each) => sum + partsOf(each).rules, 0),
  },
  {
    limit: "tenantSelectorsMax",
    noun: "different selectors",
    of: (all) => new Set(all.flatMap((each) => partsOf(each).selectors)).size,
  },
];

/** `before` and `after` are the policies of this owner. @throws POLICY_LIMIT */
export function assertOwnerLimits(
  tenant: string | undefined,
  before: readonly KubernetesPolicy[],
  after: readonly KubernetesPolicy[],
): void {
  for (const { limit, noun, of } of tenant === undefined ? ofEveryOwner : ofTenants) {
    const sum = of(after);
    const max = ownerPolicyLimits[limit];
    if (sum <= max || sum <= of(before)) continue;
    const owner = tenant === undefined ? "the operator" : `tenant ${tenant}`;
    throw new FabricError(
      "POLICY_LIMIT",
      `apply policies: ${owner} would have ${sum} ${noun}, the maximum is ${max}; remove some, or combine them`,
      { details: { limit, max } },
    );
  }
}

const known = new WeakMap<
  KubernetesPolicy,
  { readonly rules: number; readonly selectors: readonly string[] }
>();

function partsOf(written: KubernetesPolicy) {
  return known.getOrInsertComputed(written, () => {
    const policy = policyOf(written);
    const rules = [...(policy.ingress ?? []), ...(policy.egress ?? [])];
    const names = rules.map((rule) => patternsOfRule(rule).toSorted().join()).filter(Boolean);
    return { rules: rules.length, selectors: [...groupIdsOf(policy), ...names] };
  });
}
