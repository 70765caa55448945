/**
 * The problems that the servers find with a tenant's entries. The rules are those of the status of the fabric, applied to
 * the tenant's entries alone, so that no sentence and no count depends on another owner.
 *
 * Cost: one pass over the services, checks, sets, peers and join tokens for all tenants together.
 */
import type { CountedPool } from "../../../api/index.ts";
import type { Advice } from "../../../base/problems/index.ts";
import { shellWord, shownName } from "../../../base/text/index.ts";
import { poolCounts } from "../../../daemon/process/address-messages.ts";
import { lostNamesShape, lostNamesShare, nearEnd } from "../../../daemon/process/index.ts";
import { limitedByTenant } from "../../../daemon/process/status/limited-tenants.ts";
import { templateProblems, tokenProblems } from "../../../daemon/server/index.ts";
import { type BlockClaim, ipamKeys } from "../../../ipam/index.ts";
import {
  allRights,
  asksForPublicAddress,
  type CheckEntry,
  isInternal,
  isMaintenanceCheck,
  livenessCheckId,
  NetworkReach,
  routerConflicts,
  serviceOwner,
  splitServices,
  tenantTokenProblems,
} from "../../../registry/index.ts";
import { parseRecord, readAll } from "../../../store/index.ts";
import { lostNameProblems } from "../../fabric-status/lost-names.ts";
import { examinePools } from "../../fabric-status/pools.ts";
import { splitServiceProblems } from "../../fabric-status/split-services.ts";
import { entriesShare } from "../shapes.ts";
import {
  aboutEntries,
  type Finding,
  forTeam,
  readsAllServices,
  readsNode,
  readsService,
  readsTokens,
} from "./findings.ts";
import type { ReportingNode } from "./node-problems.ts";
import { askOperator } from "./problem-table.ts";
import type { TenantSources } from "./sources.ts";

export interface TenantFacts {
  readonly name: string;
  readonly createdAtMs: number;
  /** Those of the operator and of this tenant. */
  readonly nodes: readonly ReportingNode[];
}

/** Reads the entries of all owners once, and groups them by tenant. @throws STORE_UNAVAILABLE */
export async function readEntries(sources: TenantSources) {
  const { registry, issuer, clock, acl } = sources;
  const { tenancy } = registry;
  const ofName = (name: string) => tenancy.ofName(name);
  const [sets, peers, joinTokens, networks, limited] = await Promise.all([
    sources.sets()?.read() ?? [],
    sources.peers().then((directory) => directory.specs()),
    issuer.tokens.list(),
    sources.fabric.networks(),
    limitedByTenant(clock, tenancy, {
      rightsOf: (secret) => acl?.rights.of(secret) ?? allRights,
      tenantOfNode: (node) => registry.node(node)?.fabric?.tenant,
    }),
  ]);
  const notPassing = [...registry.checksInState("critical"), ...registry.checksInState("warning")];
  return {
    used: await usedNodes(sources),
    limited,
    services: Map.groupBy(registry.serviceNames().keys(), ofName),
    checks: Map.groupBy(notPassing, ({ serviceName }) => ofName(serviceName)),
    // A node that is down is a problem of its own.
    ofNodes: notPassing.filter(({ id, serviceId }) => serviceId === "" && id !== livenessCheckId),
    routers: Map.groupBy(routerConflicts(registry, ofName), ({ instances: [{ service }] }) =>
      ofName(service.name),
    ),
    failovers: Map.groupBy(sources.federation.skippedTargets(Number.POSITIVE_INFINITY), ofName),
    sets: Map.groupBy(sets, ([name]) => ofName(name)),
    peers: Map.groupBy(peers, ({ network }) => tenancy.ofNetwork(network)),
    joinTokens: Map.groupBy(joinTokens, ({ tenant }) => tenant),
    networks: Map.groupBy(networks, ({ name }) => tenancy.ofNetwork(name)),
  };
}

/**
 * Returns each tenant's nodes in lower case: those with its services, and those whose last report has its addresses. A server
 * keeps reports only in memory, so the blocks in the store stand in for that of a node that went down before the server's start.
 */
async function usedNodes({
  registry,
  reports,
  store,
}: TenantSources): Promise<ReadonlyMap<string, ReadonlySet<string>>> {
  const { tenancy } = registry;
  const poolsOf = (node: string) => reports.share(node, "addresses", poolCounts)?.value;
  const isUnknown = (node: string) => !registry.isLive(node) && !poolsOf(node);
  // The end of an ephemeral node is no problem, and is too common for a read of all blocks.
  const needsBlocks = registry
    .nodes()
    .some(({ name, fabric }) => fabric && !fabric.isEphemeral && isUnknown(name));
  const { items } = await readAll(store, needsBlocks ? [ipamKeys.blocks] : []);
  const blocks = Map.groupBy(items.map(parseRecord<BlockClaim>), ({ node }) => node);
  const used = new Map<string, Set<string>>();
  for (const { name: node, fabric } of registry.nodes()) {
    const pools = Object.entries(poolsOf(node) ?? {});
    const held = (isUnknown(node) && blocks.get(node)) || [];
    const tenants = [
      ...registry.servicesOfNode(node).map((service) => !isInternal(service) && tenancy.ofName(service.name)),
      ...pools.map(([pool, [inUse]]) => inUse > 0 && tenancy.ofAddress(pool.split("/")[0])),
      ...held.map(({ network }) => tenancy.ofNetwork(network)),
    ];
    // The machine of a tenant could report the pools of another one.
    for (const tenant of tenants)
      if (tenant && (fabric?.tenant ?? tenant) === tenant)
        used.set(tenant, (used.get(tenant) ?? new Set()).add(node.toLowerCase()));
  }
  return used;
}

type Entries = Awaited<ReturnType<typeof readEntries>>;

export function entryProblems(sources: TenantSources, entries: Entries, tenant: TenantFacts): Finding[][] {
  const { registry } = sources;
  const { name } = tenant;
  const checks = failingChecks(entries, tenant);
  const split = splitServices(
    {
      serviceNames: () => new Map((entries.services.get(name) ?? []).map((service) => [service, []])),
      service: (service) => registry.service(service),
    },
    new NetworkReach(entries.networks.get(name) ?? []),
  );
  return [
    tenantTokenProblems(registry.acl, name).map((advice) => ({ ...advice, needs: [readsTokens] })),
    joinProblems(sources, entries, name),
    checkProblems(checks),
    lostNames(sources, tenant),
    splitServiceProblems(split, allRights).flatMap(aboutService),
    (entries.routers.get(name) ?? []).map(({ subject, setting, instances }) => ({
      summary: `Traefik drops ${subject}, because its ${setting} differs between containers`,
      fix: "give the containers the same labels, or use different names in them",
      needs: instances.map(({ service }) => readsService(service.name)),
    })),
    needing(aboutEntries("failover-unknown", entries.failovers.get(name) ?? []), readsAllServices(name)),
    publicAddressProblems(sources, entries.services.get(name) ?? [], tenant, checks),
    setProblems(sources, entries, name),
    aboutEntries(
      "gateway-down",
      (entries.peers.get(name) ?? []).flatMap((peer) => (registry.isLive(peer.via) ? [] : peer.name)),
    ),
    limitedClients(entries, tenant),
  ];
}

function needing(all: readonly Advice[], ...needs: NonNullable<Finding["needs"]>): Finding[] {
  return all.map((advice) => ({ ...advice, needs }));
}

function aboutService(problem: Parameters<typeof forTeam>[0] & { readonly subject: string }): Finding[] {
  return needing(forTeam(problem), readsService(problem.subject));
}

/** Leaves out maintenance with the checks that it covers, and the outdated checks of a node that is down. */
function failingChecks({ checks, ofNodes, used }: Entries, { name, nodes }: TenantFacts): CheckEntry[] {
  const down = new Set(nodes.flatMap((node) => (node.isLive ? [] : node.name.toLowerCase())));
  const machines = new Set(nodes.flatMap((node) => (node.tenant ? node.name.toLowerCase() : [])));
  const all = [
    ...(checks.get(name) ?? []),
    ...ofNodes.filter(
      ({ node }) => machines.has(node.toLowerCase()) || used.get(name)?.has(node.toLowerCase()),
    ),
  ];
  const scope = (node: string, serviceId: string) => `${node.toLowerCase()} ${serviceId}`;
  const covered = new Set(
    all.filter(isMaintenanceCheck).map(({ node, serviceId }) => scope(node, serviceId)),
  );
  return all.filter(
    ({ node, serviceId, status }) =>
      !down.has(node.toLowerCase()) &&
      !covered.has(scope(node, "")) &&
      !covered.has(scope(node, serviceId)) &&
      // The warning of an operator's node does the tenant no harm.
      (serviceId !== "" || status === "critical" || machines.has(node.toLowerCase())),
  );
}

/** One problem per service or node, and state. */
function checkProblems(checks: readonly CheckEntry[]): Finding[] {
  const groups = Map.groupBy(checks, ({ serviceName, node, status }) =>
    JSON.stringify([status, serviceName, serviceName === "" && node]),
  );
  return [...groups]
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(([, alike]) => {
      const { serviceName, node, status } = alike[0] as CheckEntry;
      const owner = serviceName === "" ? `node ${shownName(node)}` : `service ${shownName(serviceName)}`;
      const effect = serviceName === "" ? "the services there" : "those instances";
      return {
        summary:
          status === "critical"
            ? `checks of ${owner} are critical, so DNS leaves out ${effect}`
            : `checks of ${owner} have a warning`,
        fix: `\`heddle check ls\` shows why${serviceName === "" ? "; ask the operator unless the node is the tenant's" : ""}`,
        needs: [
          ...(serviceName === "" ? [] : [readsService(serviceName)]),
          ...alike.map((check) => readsNode(check.node)),
        ],
      };
    });
}

function lostNames({ registry: { tenancy } }: TenantSources, tenant: TenantFacts): Finding[] {
  const lost = tenant.nodes.flatMap((node) =>
    (node.share(lostNamesShare, lostNamesShape) ?? [])
      .filter(
        ({ name, network, sinceMs }) =>
          (network === undefined ? tenancy.ofName(name) : tenancy.ofNetwork(network)) === tenant.name &&
          sinceMs >= tenant.createdAtMs,
      )
      .map((each) => ({ ...each, node: node.name })),
  );
  return [...Map.groupBy(lost, ({ name, network }) => `${name} ${network}`).values()].flatMap((witnesses) =>
    needing(
      lostNameProblems(witnesses, allRights).flatMap(forTeam),
      ...witnesses.flatMap(({ name, network, node }) => [
        readsNode(node),
        ...(network === undefined ? [readsService(name)] : []),
      ]),
    ),
  );
}

/** The causes can name other owners, so the tenant learns only the kind. */
function publicAddressProblems(
  { registry, announcements, publicAddresses, watch }: TenantSources,
  services: readonly string[],
  tenant: TenantFacts,
  checks: readonly CheckEntry[],
): Finding[] {
  const asking = services.filter((name) =>
    registry.service(name).some(({ service }) => asksForPublicAddress(service)),
  );
  if (asking.length === 0) return [];
  const addresses = announcements.failing(new Set(tenant.nodes.map(({ name }) => name)));
  // Only the server that gives out the addresses knows its refusals.
  const isFailingElsewhere = watch.roster
    .list()
    .some(({ isSelf, rows }) => !isSelf && rows?.some(({ code }) => code === "public-address-failing"));
  return asking.flatMap((service) => {
    const owner = serviceOwner(service);
    const isRefused =
      publicAddresses.refusals.has(owner) ||
      (isFailingElsewhere && !publicAddresses.owners(owner).includes(owner));
    const isCritical = checks.some((check) => check.serviceName === service && check.status === "critical");
    const refused = {
      summary: `service ${shownName(service)} is refused a public address`,
      fix: "check the quota below, and whether the service asks for a fixed address; otherwise ask the operator",
    };
    const silent = addresses
      .filter((each) => each.owner === owner && (each.announcers.length > 0 || !isCritical))
      .map(({ address, announcers }) => ({
        summary: `the public address ${address} of service ${shownName(service)} is ${announcers.length > 0 ? "in conflict with another host" : "not announced"}`,
        fix:
          announcers.length > 0 ? askOperator : `start a healthy instance; if there is one, ${askOperator}`,
      }));
    return needing([...(isRefused ? [refused] : []), ...silent], readsService(service));
  });
}

function setProblems({ registry, clock }: TenantSources, entries: Entries, tenant: string): Finding[] {
  return (entries.sets.get(tenant) ?? []).flatMap(([name, { currentReport, accessor }]) => {
    if (currentReport.problem !== undefined) return aboutEntries("set-not-restored", [name]);
    const { createdAtMs = 0, expiresAtMs } = registry.acl.tokens.get(accessor) ?? {};
    const end = expiresAtMs !== undefined && nearEnd({ createdAtMs, expiresAtMs }, clock.wallMs());
    const fix = "run `heddle apply` with its file again, and with a token that does not expire";
    return end ? [{ summary: `the ACL token that applied set ${name} ${end}`, fix }] : [];
  });
}

function joinProblems(
  { clock, templates, watch }: TenantSources,
  entries: Entries,
  tenant: string,
): Finding[] {
  const tokens = (entries.joinTokens.get(tenant) ?? []).filter(({ ephemeral }) => ephemeral);
  const shutOut = watch.roster
    .list()
    .flatMap(({ rows = [] }) => rows)
    .filter(({ code, subject }) => code === "nodes-shut-out" && subject === tenant);
  return [
    ...tokens.flatMap((token) => tokenProblems(token, clock.wallMs())),
    ...templates().flatMap((template) => (template.tenant === tenant ? templateProblems(template) : [])),
    // The machines try every server.
    ...shutOut.slice(0, 1),
  ].flatMap(forTeam);
}

/** With `heddle up`, the node reports the clients of the server in its process. */
function limitedClients({ limited }: Entries, { name, nodes }: TenantFacts): Finding[] {
  const clients = limited.get(name) ?? [];
  const isReported = (client: string) =>
    nodes.some((node) =>
      Object.entries(node.share("tenant-entries", entriesShare) ?? {}).some(
        ([tenant, found]) => tenant === name && found.some(({ names }) => names.includes(client)),
      ),
    );
  return aboutEntries(
    "client-limited",
    clients.filter((client) => !isReported(client)),
  );
}

/** Returns one problem per address family in which the network is full, or in which a node gets no block. */
export function fullPools(network: string, pools: readonly CountedPool[], { nodes }: TenantFacts): Finding[] {
  return examinePools(pools, nodes).problems.map(({ summary }) => ({
    summary,
    fix: `stop containers, or ask the operator for \`heddle network update ${shellWord(network)} --pool CIDR\``,
    needs: nodes.flatMap(({ name, status }) =>
      status?.shortages?.some((each) => each.network === network) ? readsNode(name) : [],
    ),
  }));
}
