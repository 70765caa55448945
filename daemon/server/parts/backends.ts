/** The parts behind the server's API: the certificate authority, the federation, and the backends of all routes. */

import {
  type AddressBackend,
  everybody,
  type MesosBackend,
  RequestShares,
  type RightsSource,
  type ServerBackends,
} from "../../../api/index.ts";
import { parseFqdn } from "../../../base/addr/index.ts";
import { CertificateIssuer, Federation } from "../../../control/index.ts";
import { hostNetworks } from "../../../host/index.ts";
import { isGathering, loadRecovery } from "../../../ipam/index.ts";
import {
  AutopilotSettings,
  declaredSetsPrefix,
  type Registry,
  writesQueuedMax,
} from "../../../registry/index.ts";
import { linksComponents } from "../../process/federation-component.ts";
import type { ServerOptions } from "../../process/options.ts";
import { limitedClientsRows, limitedOfTenants } from "../../process/status/limited-clients.ts";
import { createInitialToken, serverAcl } from "../acl.ts";
import { authorityBackend, lazyTrustBackend } from "../authority-backend.ts";
import { logControl } from "../control-log.ts";
import { evictionFrom } from "../ephemeral-sweep.ts";
import { fabricBackend } from "../fabric-backend.ts";
import { recoveryBackend } from "../recovery.ts";
import { restoredLately } from "../restored-lately.ts";
import { serverPart } from "../server-part.ts";
import { levelPart } from "./level.ts";
import { questionsPart } from "./questions.ts";
import { settingsPart } from "./settings.ts";
import { nodeReportsPart, poolsPart, registryPart, storePart } from "./state.ts";
import { serverWatchPart } from "./watch.ts";

export const issuerPart = serverPart({
  name: "certificate authority",
  needs: { storage: storePart, catalog: registryPart, watch: serverWatchPart },
  open({ clock, parts }, { storage: { store }, catalog: { registry, writer }, watch }) {
    const issuer = new CertificateIssuer({ store, clock, evict: evictionFrom(registry, clock) });
    const trust = lazyTrustBackend({
      issuer,
      registry,
      writer,
      nowMs: () => clock.wallMs(),
      servers: () => watch.roster.list(),
      isGathering: () => isGathering(store),
      assertMayGrow: () => Promise.all(parts.hooks.map(async (hooks) => hooks.assertMayGrow?.())),
      beforeReset: () => Promise.all(parts.hooks.map(async (hooks) => hooks.beforeReset?.())),
      backup: async () => (await import("../full-backup.ts")).fullBackup(store, registry),
    });
    return { value: { issuer, trust } };
  },
});

export const federationPart = serverPart({
  name: "links",
  needs: { storage: storePart, catalog: registryPart, plan: poolsPart, authority: issuerPart },
  async open({ options, clock, log, teardown }, { storage, catalog, plan, authority }) {
    const federation = await Federation.open({
      store: storage.store,
      registry: catalog.registry,
      issuer: authority.issuer,
      clock,
      hostNetworks,
      dnsDomains: options.dnsDomains,
      pools: async () => (await plan.pools.networks()).flatMap(({ pools }) => pools.map(({ cidr }) => cidr)),
      log: (event) => logControl(log, event),
    });
    teardown.add("links", () => federation.close());
    const links = () => federation.linked().map((link) => link.status());
    return {
      value: federation,
      status: () => linksComponents(links(), federation.skippedTargets()),
      tenantProblems: () =>
        federation.skippedTargets(Number.POSITIVE_INFINITY).map((entry) => ({
          code: "failover-unknown",
          tenant: catalog.registry.tenancy.ofName(entry),
          entry,
          mentions: ["services"],
        })),
    };
  },
});

/** A tenth of the write queues is left for the server's own writes, and for those of agents. */
const writesLimit = {
  what: "writes",
  limit: "writesQueuedMax",
  code: "REGISTRY_LIMIT",
  max: writesQueuedMax * 0.8,
  spare: writesQueuedMax * 0.1,
} as const;

export const backendsPart = serverPart({
  name: "API backends",
  needs: {
    storage: storePart,
    catalog: registryPart,
    plan: poolsPart,
    authority: issuerPart,
    federation: federationPart,
    reports: nodeReportsPart,
    questions: questionsPart,
    settings: settingsPart,
    level: levelPart,
  },
  async open(
    { options, clock, log, teardown, parts },
    {
      storage: { store },
      catalog,
      plan: { pools, startRevision },
      authority,
      federation,
      reports,
      questions,
      settings,
      level,
    },
  ) {
    const { registry, writer } = catalog;
    const mesos = await mesosOf(options, registry);
    const acl = serverAcl(store, registry, clock, settings.acl);
    if (acl && options.aclInitialToken !== undefined)
      await createInitialToken(acl, options.aclInitialToken, log);
    const routed = () => parts.hooks.flatMap((hooks) => hooks.routedRanges?.() ?? []);
    const fabric = fabricBackend(
      pools,
      registry,
      writer,
      authority.issuer,
      reports,
      questions,
      routed,
      level,
    );
    const authorities = authorityBackend(authority.issuer);
    const loadAddresses = async () =>
      (await import("../addresses/address-backend.ts")).addressBackend({
        pools,
        registry,
        issuer: authority.issuer,
        questions,
        routed,
      });
    const addresses: AddressBackend = {
      holderOf: async (...given) => (await loadAddresses()).holderOf(...given),
      containers: async (...given) => (await loadAddresses()).containers(...given),
      node: async (...given) => (await loadAddresses()).node(...given),
    };
    const rightsOf: RightsSource = acl ? (secret) => acl.rights.of(secret) : everybody;
    const tenantOfNode = (node: string) => registry.node(node)?.fabric?.tenant;
    return {
      value: {
        registry,
        writer,
        writes: new RequestShares(writesLimit, clock),
        addresses,
        fabric,
        setRecords: async () => (await store.range(declaredSetsPrefix)).items,
        autopilot: new AutopilotSettings(store),
        datacenters: federation,
        links: federation.linkStore,
        recovery: recoveryBackend(
          async () => new (await loadRecovery())(store, clock, startRevision),
          writer,
          store,
          clock,
        ),
        authorities,
        isRestoredLately: await restoredLately(store, { clock, teardown }),
        ...options.limits?.api,
        ...(mesos && { mesos }),
        ...(acl && { acl }),
      },
      status: () => limitedClientsRows(clock, rightsOf),
      tenantProblems: () => limitedOfTenants(clock, rightsOf, registry.tenancy, tenantOfNode),
    };
  },
});

/** Its value has the backends above, those of later parts, and the routes of the features. */
export const apiPart = serverPart({
  name: "API",
  needs: { own: backendsPart },
  open({ parts }, { own }) {
    const api: typeof own & ServerBackends = Object.assign({}, own, ...parts.earlier("backends"));
    const loaders = parts.earlier("operations");
    const loadOperations = async (isOwnSocket: boolean) =>
      (await Promise.all(loaders.map((load) => load(isOwnSocket)))).flat();
    return { value: { ...api, loadOperations } };
  },
});

/** Lists only this server as a master. */
async function mesosOf(
  { mesosDomain, http, grpc }: ServerOptions,
  registry: Registry,
): Promise<MesosBackend | undefined> {
  if (mesosDomain === undefined) return undefined;
  const { ip, port } = grpc ?? http;
  const { mesosBackend } = await import("../mesos-backend.ts");
  return mesosBackend(registry, { domain: parseFqdn(mesosDomain), servers: () => [{ host: ip, port }] });
}
