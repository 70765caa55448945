/** Network policies. */
export const policyCodes = {
  /**
   * The file or request is not a network policy in Kubernetes' form, or the policy is too large. Nothing was
   * changed.
   * Fix: Correct the line and field that the message names. docs/guides/policies.md shows an example.
   */
  POLICY_INVALID: { http: 400, exit: 2 },
  /**
   * The fabric has the maximum number of network policies (`networkPoliciesMax`), or the policies of one owner would
   * exceed `largePoliciesMax`, `tenantRulesMax` or `tenantSelectorsMax`.
   * Fix: Remove some policies, or combine the rules of several.
   */
  POLICY_LIMIT: { http: 429 },
  /**
   * The network has no policy of this name.
   * Fix: List networks and names with `heddle policy ls`.
   */
  POLICY_NOT_FOUND: { http: 404, exit: 4 },
  /**
   * The policy is a copy of a NetworkPolicy in a Kubernetes cluster. Nothing was changed.
   * Fix: Change or delete it with `kubectl` in that cluster.
   */
  POLICY_READ_ONLY: {},
} as const;
