/**
 * The use, the limits and the problems of tenants. A tenant reads this in place of the status of the fabric, so every
 * sentence is built from the tenant's own records, and names nothing of the others.
 */
import type { CountedPool } from "../../../api/index.ts";
import type { Advice, OwnedProblem } from "../../../base/problems/index.ts";
import {
  type QuotaName,
  quotaNames,
  quotaOf,
  type TenantNames,
  type TenantRecord,
  type TenantScope,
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
import { examinePools } from "../../fabric-status/pools.ts";
import { portsShare, type Tenant } from "../shapes.ts";
import { type HoldingKind, readHoldings } from "./holdings.ts";
import { nodeProblems, type ReportingNode, readNodes, reportedBy, usedNodes } from "./node-problems.ts";
import { ownedBy, shownTo } from "./problem-filter.ts";
import type { TenantSources } from "./sources.ts";
import { isCountedToken } from "./tokens.ts";

/** The share of a quota or a pool from which on a tenant is warned. */
const warningShare = 0.8;

/** Returns the tenants in the given order, with the problems that the rights may read. @throws STORE_UNAVAILABLE */
export async function overviewOf(
  sources: TenantSources,
  records: readonly TenantRecord[],
  rights: Rights = allRights,
): Promise<Tenant[]> {
  const { registry, reports, clock } = sources;
  const names = new Set(records.map(({ name }) => name));
  const kinds = (await readHoldings(sources, names, isCounted)).map(({ holdings, ...kind }) => ({
    ...kind,
    byTenant: Map.groupBy(holdings, ({ tenant }) => tenant),
  }));
  const portCounts = registry.nodes().flatMap(({ name: node }) =>
    Object.entries(reports.share(node, "tenant-ports", portsShare)?.value ?? {}).map(([tenant, used]) => ({
      node,
      tenant,
      used,
    })),
  );
  const ports = Map.groupBy(portCounts, ({ tenant }) => tenant);
  const publicServices = servicesWithPublicAddress(sources, names);
  const used = await usedNodes(sources);
  const ownerOf = (node: string) => registry.node(node)?.fabric?.tenant;
  const scopes = records.map((record): TenantRecord & TenantScope => ({
    ...record,
    seesNode: (node) => (ownerOf(node) ?? record.name) === record.name,
    usesNode: (node) =>
      ownerOf(node) === record.name || used.get(record.name)?.has(node.toLowerCase()) === true,
  }));
  const owned = Map.groupBy(await sources.problems(scopes), ({ tenant }) => tenant);
  const allNodes = readNodes(sources);
  const overview: Tenant[] = [];
  for (const record of scopes) {
    const { name, createdAtMs } = record;
    const held = (matches: (kind: (typeof kinds)[number]) => boolean) =>
      kinds.find(matches)?.byTenant.get(name) ?? [];
    const valid = held(({ title }) => title === "token")
      .flatMap((holding) => registry.acl.tokens.get(holding.name) ?? [])
      .filter((token) => isValidToken(token, registry.acl, clock));
    const tokens = valid.length;
    const counted: Partial<Record<QuotaName, number>> = {
      tokens: valid.filter(isCountedToken).length,
      keyBytes: registry.kvUse.bytesIn(name),
      publishedPorts: Math.max(
        0,
        ...(ports.get(name) ?? []).map(({ node, used }) => (record.seesNode(node) ? used : 0)),
      ),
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
    const networks = await Promise.all(
      held(({ title }) => title === "network").map(async (network) => ({
        name: network.name,
        pools: await sources.fabric.poolUse(network.name),
      })),
    );
    const nodes = allNodes.filter(({ tenant = name }) => tenant === name);
    // With `heddle up`, the node also reports the limited clients of the server in its process.
    const reported = nodes.flatMap((node) => reportedBy(node, name));
    const ofServer = (owned.get(name) ?? []).filter(
      ({ code, entry }) =>
        !entry || !reported.some((each) => each.code === code && each.entry?.includes(entry)),
    );
    const problems = shownTo(rights, name, [
      missingParts(name, networks.length, tokens),
      manyLogins(tokens),
      ...nodeProblems(record, nodes, clock.wallMs()),
      networks.flatMap(({ name: network, pools }) =>
        byFamily(pools).flatMap((family): OwnedProblem[] => {
          const full = fullPools(network, family.pools, nodes);
          return full.length > 0 ? full : nearlyFull(network, family);
        }),
      ),
      quotaNames.flatMap((quota) => nearQuota(name, quota, quotas[quota])),
      ...ownedBy(record, registry.tenancy, ofServer),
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

/** Returns a problem if the pools of one family are full, or if a node gets no block of them. */
function fullPools(
  network: string,
  pools: readonly CountedPool[],
  nodes: readonly ReportingNode[],
): OwnedProblem[] {
  const short = nodes.filter(({ status }) => status?.shortages?.some((each) => each.network === network));
  return examinePools(pools, nodes).problems.map(({ code, summary }) => ({
    code,
    summary,
    fix: `stop containers, or ask the operator for \`heddle network update ${shellWord(network)} --pool CIDR\``,
    mentions: short.map(({ name }) => ({ node: name })),
  }));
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
