/**
 * The one model of who owns a thing and who sees it. `names.ts` reads the owner from a name or a label, and `Tenancy` from a
 * network or an address. Everything without a tenant is the operator's.
 *
 * A tenant looks at the fabric in three ways. None of them shows an entry of another tenant, and they differ on purpose:
 *
 * | viewer | class | the operator's networks | reason |
 * |---|---|---|---|
 * | a token | `TenantView` | the shared ones | its policies may name these |
 * | a DNS query | `TenantView.resolved` | the shared ones that its networks reach | an `internal` network gets no address that it cannot call |
 * | a machine | `MachineView` | all | it routes their packets, and takes its own address from one |
 */
export { MachineView } from "./machine-view.ts";
export {
  fabricSettings,
  firstGeneration,
  nameInTenant,
  type OwnedNetwork,
  type TenantNames,
  tenantLabel,
  tenantNameGrammar,
  tenantOfKey,
  tenantOfName,
  tenantOfNetwork,
  tenantOfNetworkName,
} from "./names.ts";
export { problemsByCode, type TenantScope, wordsForOwner } from "./owned-problems.ts";
export { type PooledNetwork, Tenancy, tenantShare } from "./tenancy.ts";
export {
  assertQuota,
  identityOf,
  knownTenant,
  type QuotaName,
  quotaNames,
  quotaOf,
  readTenant,
  type TenantOverview,
  type TenantRecord,
  type Tenants,
  tenantQuotas,
  tenantsPrefix,
} from "./tenant-record.ts";
export { TenantView } from "./tenant-view.ts";
