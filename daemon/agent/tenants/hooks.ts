/** The hook by which parts tell tenants about their problems on this node. */

export interface TenantProblem {
  readonly tenant: string;
  /** Names nothing of other tenants or of the operator. */
  readonly summary: string;
  readonly fix: string;
}

export interface TenantHooks {
  /** Returns problems for `heddle tenant show`. Runs every 2 s while the fabric has tenants. */
  tenantProblems?(): readonly TenantProblem[];
}
