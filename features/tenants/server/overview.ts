/**
 * The use, the limits and the problems of tenants. A tenant reads this in place of the status of the fabric, so every
 * sentence is built from the tenant's own records, and names nothing of the others.
 */
import type { CountedPool } from "../../../api/index.ts";
import type { Advice } from "../../../base/problems/index.ts";
import {
  type QuotaName,
  quotaNames,
  quotaOf,
  type TenantNames,
  type TenantRecord,
  tenantOfName,
  tenantQuotas,
} from "../../../base/tenancy/index.ts";
import { count, formatNumber, shellWord } from "../../../base/text/index.ts";
import {
  allRights,
  isValidToken,
  loginShareFix,
  type Rights,
  serviceOfOwner,
  tenantTokensMax,
} from "../../../registry/index.ts";
import { portsShare, type Tenant } from "../shapes.ts";
import { entryProblems, fullPools, readEntries } from "./entry-problems.ts";
import { shownTo } from "./findings.ts";
import { type HoldingKind, readHoldings } from "./holdings.ts";
import { nodeProblems, readNodes } from "./node-problems.ts";
import type { TenantSources } from "./sources.ts";
import { countedTokens } from "./tokens.ts";

/** The share of a quota or a pool from which on a tenant is warned. */
const warningShare = 0.8;

/** Returns the tenants in the given order, with the problems that the rights may read. @throws STORE_UNAVAILABLE */
export async function overviewOf(
  sources: TenantSources,
  records: readonly TenantRecord[],
  rights: Rights = allRights,
): Promise<Tenant[]> {
  const { registry, clock } = sources;
  const names = new Set(records.map(({ name }) => name));
  const kinds = (await readHoldings(sources, names, isCounted)).map(({ holdings, ...kind }) => ({
    ...kind,
    byTenant: Map.groupBy(holdings, ({ tenant }) => tenant),
  }));
  const ofNodes = nodeReports(sources);
  const publicServices = servicesWithPublicAddress(sources, names);
  const entries = await readEntries(sources);
  const allNodes = readNodes(sources);
  const overview: Tenant[] = [];
  for (const record of records) {
    const { name, createdAtMs } = record;
    const held = (matches: (kind: (typeof kinds)[number]) => boolean) =>
      kinds.find(matches)?.byTenant.get(name) ?? [];
    const counted: Partial<Record<QuotaName, number>> = {
      tokens: countedTokens(registry.acl, clock, name),
      keyBytes: registry.kvUse.bytesIn(name),
      publishedPorts: Math.max(0, ...ofNodes.map(({ ports }) => ports[name] ?? 0)),
      publicAddresses: publicServices.get(name)?.length ?? 0,
    };
    const quotas = Object.fromEntries(
      quotaNames.map((quota) => [
        quota,
        {
          title: tenantQuotas[quota].title,
          used: counted[quota] ?? held((kind) => kind.quota === quota).length,
          max: quotaOf(record, quota),
        },
      ]),
    ) as Tenant["quotas"];
    const tokens = held(({ title }) => title === "token")
      .flatMap((holding) => registry.acl.tokens.get(holding.name) ?? [])
      .filter((token) => isValidToken(token, registry.acl, clock)).length;
    const networks = await Promise.all(
      held(({ title }) => title === "network").map(async (network) => ({
        name: network.name,
        pools: await sources.fabric.poolUse(network.name),
      })),
    );
    const nodes = allNodes.filter(({ tenant = name }) => tenant === name);
    const facts = { name, createdAtMs, nodes };
    const problems = shownTo(rights, [
      missingParts(name, networks.length, tokens),
      manyLogins(tokens),
      ...nodeProblems(name, nodes, entries.used.get(name) ?? new Set(), clock.wallMs()),
      networks.flatMap(({ name: network, pools }) =>
        byFamily(pools).flatMap((family) => {
          const full = fullPools(network, family.pools, facts);
          return full.length > 0 ? full : nearlyFull(network, family);
        }),
      ),
      quotaNames.flatMap((quota) => nearQuota(name, quota, quotas[quota])),
      ...entryProblems(sources, entries, facts),
    ]);
    overview.push({
      name,
      createdAtMs,
      networks: networks.map(shownNetwork),
      machines: machinesOf(sources, name),
      tokens,
      quotas,
      problems,
    });
  }
  return overview;
}

function isCounted({ title, quota }: Omit<HoldingKind, "holdings">): boolean {
  return quota !== undefined || title === "token" || title === "network";
}

export function machinesOf({ registry }: TenantSources, tenant: string): Tenant["machines"] {
  return registry
    .nodes()
    .flatMap(({ name, fabric }) => (fabric?.tenant === tenant ? { name, alive: registry.isLive(name) } : []));
}

/** The machine of a tenant reports only on that tenant. */
function nodeReports({ registry, reports }: TenantSources) {
  return registry.nodes().map(({ name: node, fabric }) => {
    const trusted = <T>(share: Record<string, T> = {}) =>
      Object.entries(share).filter(([tenant]) => (fabric?.tenant ?? tenant) === tenant);
    return {
      // Without a prototype, because a tenant may be called `constructor`.
      ports: Object.assign(
        Object.create(null),
        Object.fromEntries(trusted(reports.share(node, "tenant-ports", portsShare)?.value)),
      ) as Partial<Record<string, number>>,
    };
  });
}

function servicesWithPublicAddress({ registry }: TenantSources, tenants: TenantNames) {
  const held = [...registry.publicAddresses.records.values()].filter(
    (record) => record.releasedAtMs === undefined,
  );
  const services = new Set(held.flatMap(({ owner }) => serviceOfOwner(owner) ?? []));
  return Map.groupBy(services, (service) => tenantOfName(service, tenants));
}

function missingParts(tenant: string, networks: number, tokens: number): Advice[] {
  const network = `the operator creates one with \`heddle network create ${shellWord(tenant)} --tenant ${shellWord(tenant)}\``;
  const token = `the operator creates one with \`heddle tenant token create --tenant ${shellWord(tenant)}\``;
  return [
    ...(networks === 0 ? [{ summary: "the tenant has no network", fix: network }] : []),
    ...(tokens === 0 ? [{ summary: "the tenant has no valid token", fix: token }] : []),
  ];
}

function manyLogins(tokens: number): Advice[] {
  if (tokens < tenantTokensMax * warningShare) return [];
  const summary = `the tenant has ${formatNumber(tokens)} of ${count(tenantTokensMax, "token")}, after which its logins fail`;
  return [{ summary, fix: loginShareFix }];
}

function nearQuota(tenant: string, quota: QuotaName, { used, max }: Tenant["quotas"][QuotaName]): Advice[] {
  if (used === 0 || used < max * warningShare) return [];
  const { title, one, flag } = tenantQuotas[quota];
  return [
    {
      summary: `the tenant uses ${formatNumber(used)} of ${count(max, one, title)}`,
      fix: `remove some, or ask the operator for \`heddle tenant update ${shellWord(tenant)} --quota ${shellWord(flag)}=N\``,
    },
  ];
}

function nearlyFull(network: string, { used, size }: { used: number; size: number }): Advice[] {
  if (used < size * warningShare) return [];
  return [
    {
      summary: `network ${network} uses ${formatNumber(used)} of ${count(size, "address")}`,
      fix: `ask the operator for \`heddle network update ${shellWord(network)} --pool CIDR\``,
    },
  ];
}

function shownNetwork({ name, pools }: { readonly name: string; readonly pools: readonly CountedPool[] }) {
  const containers = Math.max(0, ...byFamily(pools).map(({ used }) => used));
  return { name, pools: pools.map(({ pool }) => pool), containers };
}

function byFamily(pools: readonly CountedPool[]) {
  const sum = (some: readonly CountedPool[], field: "used" | "size") =>
    some.reduce((total, pool) => total + Number(pool[field]), 0);
  return [...Map.groupBy(pools, ({ pool }) => pool.includes(":")).values()].map((some) => ({
    pools: some,
    used: sum(some, "used"),
    size: sum(some, "size"),
  }));
}
