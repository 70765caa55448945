/**
 * The record of a tenant, and its quotas. It stands among the ACL records, because it decides about rights and belongs to
 * complete backups only.
 */
import { FabricError } from "../errors/index.ts";
import { parseJson, shellWord } from "../text/index.ts";
import { tenantNameGrammar } from "./names.ts";

export const tenantsPrefix = "acl/tenants/";

/** What each quota counts, also in the singular, and its default. The names are released as fields, flags and labels of metrics. */
export const tenantQuotas = {
  keyBytes: { title: "bytes of keys", one: "byte of keys", flag: "key-bytes", max: 32 * 1024 * 1024 },
  services: { title: "instances of services", one: "instance of a service", flag: "services", max: 2000 },
  policies: { title: "network policies", one: "network policy", flag: "policies", max: 100 },
  publishedPorts: {
    title: "published ports per node",
    one: "published port per node",
    flag: "published-ports",
    max: 200,
  },
  publicAddresses: {
    title: "services with a public address",
    one: "service with a public address",
    flag: "public-addresses",
    max: 4,
  },
  sessions: { title: "sessions", one: "session", flag: "sessions", max: 1000 },
  queries: { title: "prepared queries", one: "prepared query", flag: "queries", max: 100 },
  peers: { title: "peers", one: "peer", flag: "peers", max: 100 },
  sets: { title: "sets", one: "set", flag: "sets", max: 16 },
  tokens: { title: "tokens", one: "token", flag: "tokens", max: 100 },
} as const;

export type QuotaName = keyof typeof tenantQuotas;
export const quotaNames = Object.keys(tenantQuotas) as readonly QuotaName[];

export interface TenantRecord {
  readonly name: string;
  readonly createdAtMs: number;
  /** The quotas that the operator has set. */
  readonly quotas: Readonly<Partial<Record<QuotaName, number>>>;
}

/** A tenant as the API shows it. */
export interface TenantOverview {
  readonly name: string;
  readonly createdAtMs: number;
  readonly networks: readonly {
    readonly name: string;
    readonly pools: readonly string[];
    readonly containers: number;
  }[];
  readonly machines: readonly { readonly name: string; readonly alive: boolean }[];
  readonly tokens: number;
  readonly quotas: Readonly<
    Record<QuotaName, { readonly title: string; readonly used: number; readonly max: number }>
  >;
  readonly problems: readonly { readonly summary: string; readonly fix: string }[];
}

export type Tenants = ReadonlyMap<string, TenantRecord>;

/** A damaged record still names a tenant, because forgetting one would show its names to everybody. */
export function readTenant(key: string, stored: unknown): TenantRecord | undefined {
  const name = key.slice(tenantsPrefix.length);
  if (!tenantNameGrammar.test(name)) return undefined;
  const { createdAtMs, quotas }: Partial<TenantRecord> = Object(
    stored instanceof Uint8Array ? parseJson(stored) : stored,
  );
  const valid = Object.entries(Object(quotas)).filter(([, max]) => Number.isSafeInteger(max));
  return { name, createdAtMs: Number(createdAtMs) || 0, quotas: Object.fromEntries(valid) };
}

/** Tells a tenant from earlier and later ones of its name. */
export function identityOf({ name, createdAtMs }: Pick<TenantRecord, "name" | "createdAtMs">): string {
  return `${name}/${createdAtMs}`;
}

export function quotaOf({ quotas }: TenantRecord, quota: QuotaName): number {
  return quotas[quota] ?? tenantQuotas[quota].max;
}

/** Call it only for a request that increases the use. `needed` is the use after that request. @throws TENANT_QUOTA */
export function assertQuota(action: string, tenant: TenantRecord, quota: QuotaName, needed: number): void {
  const max = quotaOf(tenant, quota);
  if (needed <= max) return;
  const { title, one, flag } = tenantQuotas[quota];
  throw new FabricError(
    "TENANT_QUOTA",
    `${action}: tenant ${tenant.name} would exceed its quota of ${max} ${max === 1 ? one : title}`,
    {
      fix: `remove some, or ask the operator for \`heddle tenant update ${shellWord(tenant.name)} --quota ${shellWord(flag)}=N\``,
      details: { tenant: tenant.name, quota, max },
    },
  );
}

/** @throws TENANT_NOT_FOUND */
export function knownTenant(action: string, name: string, tenants: Tenants): TenantRecord {
  const tenant = tenants.get(name);
  if (tenant) return tenant;
  throw new FabricError(
    "TENANT_NOT_FOUND",
    `${action}: there is no tenant ${JSON.stringify(name.slice(0, 64))}; see \`heddle tenant ls\``,
  );
}
