/**
 * Keeps a released public address from passing to another tenant while clients may still know it. The operator counts as one
 * more tenant, and a successor as another tenant than its predecessor. Pure.
 *
 * A tenant holds only as many released addresses per family as its quota, so it cannot reserve a range by using each address once.
 */
import { familyOf, type Ip } from "../../base/addr/index.ts";
import { identityOf, quotaOf, type Tenancy } from "../../base/tenancy/index.ts";
import { type PublicRecord, serviceOfOwner } from "./public-record.ts";

/** How long a released public address is reserved for the services of its tenant. */
export const publicAddressHoldMs = 86_400_000;

/** Returns the value of `PublicRecord.tenant` for an owner. */
export function tenantOfOwner(owner: string, tenancy: Tenancy): string | undefined {
  const tenant = tenancy.tenants.get(tenancy.ofName(serviceOfOwner(owner) ?? "") ?? "");
  return tenant && identityOf(tenant);
}

/** Returns the released addresses that are reserved, unless their holding time has ended. */
export function reservedAddresses(records: ReadonlyMap<Ip, PublicRecord>, tenancy: Tenancy): readonly Ip[] {
  const quotas = new Map(
    tenancy.tenants.values().map((tenant) => [identityOf(tenant), quotaOf(tenant, "publicAddresses")]),
  );
  const newestFirst = [...records]
    .filter(([, { releasedAtMs }]) => releasedAtMs !== undefined)
    .sort(([, a], [, b]) => (b.releasedAtMs ?? 0) - (a.releasedAtMs ?? 0));
  return [...Map.groupBy(newestFirst, ([ip, { tenant }]) => `${familyOf(ip)} ${tenant}`).values()].flatMap(
    (own) => own.slice(0, quotas.get(own[0]?.[1].tenant ?? "")).map(([ip]) => ip),
  );
}
