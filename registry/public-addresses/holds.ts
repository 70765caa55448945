/**
 * Keeps a released public address from passing to another tenant while clients may still know it. The operator counts as one
 * more tenant, and a successor as another tenant than its predecessor. Pure.
 *
 * A tenant holds only as many released addresses per family as its quota, or as the default one, so it cannot reserve a range by using each address once.
 */
import { familyOf, type Ip } from "../../base/addr/index.ts";
import { identityOf, quotaOf, type Tenancy, tenantQuotas } from "../../base/tenancy/index.ts";
import { type PublicRecord, serviceOfOwner } from "./public-record.ts";

/** How long a released public address is reserved for the services of its tenant. */
export const publicAddressHoldMs = 86_400_000;

/** Returns the value of `PublicRecord.tenant` for an owner. */
export function tenantOfOwner(owner: string, tenancy: Tenancy): string | undefined {
  const tenant = tenancy.tenants.get(tenancy.ofName(serviceOfOwner(owner) ?? "") ?? "");
  return tenant && identityOf(tenant);
}

/** Adds the tenant to the addresses that a server of 0.9.0 has released, which notes none. */
export function withTenants(
  records: ReadonlyMap<Ip, PublicRecord>,
  tenancy: Tenancy,
): ReadonlyMap<Ip, PublicRecord> {
  const completed = (record: PublicRecord) => {
    const { owner, releasedAtMs = Number.NEGATIVE_INFINITY, tenant } = record;
    const byName = tenancy.tenants.get(tenancy.ofName(serviceOfOwner(owner) ?? "") ?? "");
    return !tenant && byName && byName.createdAtMs <= releasedAtMs
      ? { ...record, tenant: identityOf(byName) }
      : record;
  };
  return new Map(records.entries().map(([ip, record]) => [ip, completed(record)]));
}

/** Returns the released addresses that are reserved, unless their holding time has ended. */
export function reservedAddresses(records: ReadonlyMap<Ip, PublicRecord>, tenancy: Tenancy): readonly Ip[] {
  const quotas = new Map(
    tenancy.tenants
      .values()
      .map((tenant) => [
        identityOf(tenant),
        Math.max(quotaOf(tenant, "publicAddresses"), tenantQuotas.publicAddresses.max),
      ]),
  );
  const newestFirst = [...records]
    .filter(([, { releasedAtMs }]) => releasedAtMs !== undefined)
    .sort(([, a], [, b]) => (b.releasedAtMs ?? 0) - (a.releasedAtMs ?? 0));
  return [...Map.groupBy(newestFirst, ([ip, { tenant }]) => `${familyOf(ip)} ${tenant}`).values()].flatMap(
    (own) => own.slice(0, quotas.get(own[0]?.[1].tenant ?? "")).map(([ip]) => ip),
  );
}
