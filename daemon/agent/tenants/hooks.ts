/** The hook by which parts tell tenants about their problems on this node. */
import type { ComponentStatus } from "../../../api/index.ts";
import type { OwnedProblem, ShownProblem } from "../../../base/problems/index.ts";
import type { Tenancy } from "../../../base/tenancy/index.ts";

export interface Owners {
  readonly tenancy: Tenancy;
  /** Examines the items of each tenant on their own, so that the result cannot depend on those of others. */
  each<Item>(
    items: readonly Item[],
    ownerOf: (item: Item) => string | undefined,
    examine: (own: readonly Item[], tenant: string) => readonly Pick<ComponentStatus, "problems">[],
  ): (ShownProblem & { readonly tenant: string })[];
}

export interface TenantHooks {
  /** Returns problems with their owners, for `heddle tenant show`. Runs every 2 s while the fabric has tenants. */
  tenantProblems?(owners: Owners): readonly OwnedProblem[] | Promise<readonly OwnedProblem[]>;
}
