/** The hook by which parts tell tenants about their problems on this node. */
import type { ComponentStatus } from "../../../api/index.ts";
import type { Advice, ProblemCode } from "../../../base/problems/index.ts";
import type { Tenancy } from "../../../base/tenancy/index.ts";

/** Its words come from the tenant's own entries, and name nothing of other tenants or of the operator. */
export interface TenantProblem extends Advice {
  readonly tenant: string;
  /** Absent if the node's own status lacks this problem. */
  readonly code?: ProblemCode;
}

/** An entry that has a problem. The server has the sentence, in features/tenants/server/problem-table.ts. */
export interface TenantEntry {
  /** Undefined for an entry of the operator, which is left out. */
  readonly tenant: string | undefined;
  readonly code: ProblemCode;
  readonly name: string;
}

export type TenantFinding = TenantProblem | TenantEntry;

export interface Owners {
  readonly tenancy: Tenancy;
  /** Examines the items of each tenant on their own, so that the result cannot depend on those of others. */
  each<Item>(
    items: readonly Item[],
    ownerOf: (item: Item) => string | undefined,
    examine: (own: readonly Item[], tenant: string) => readonly Pick<ComponentStatus, "problems">[],
  ): TenantProblem[];
}

export interface TenantHooks {
  /** Returns problems for `heddle tenant show`. Runs every 2 s while the fabric has tenants. */
  tenantProblems?(owners: Owners): readonly TenantFinding[] | Promise<readonly TenantFinding[]>;
}
