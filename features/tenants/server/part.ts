/** The server's part behind `heddle tenant`. While the fabric has no tenant, it loads nothing but its routes. */
import { gauge, statusRow } from "../../../api/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import { quotaNames, tenantQuotas } from "../../../base/tenancy/index.ts";
import { count } from "../../../base/text/index.ts";
import {
  backendsPart,
  issuerPart,
  nodeReportsPart,
  serverPart,
  serverWatchPart,
  storePart,
} from "../../../daemon/server/index.ts";
import { tenantTokenProblems } from "../../../registry/index.ts";
import type { Compare } from "../../../store/index.ts";
import { publicAddressesPart } from "../../addresses/server/part.ts";
import { peersPart } from "../../peers/server/part.ts";
import { policyPart } from "../../policy/server/part.ts";
import type { Tenant } from "../shapes.ts";
import type { TenantDirectory } from "./directory.ts";
import type { DeclaredSets, TenantSources } from "./sources.ts";
import type { TenantTokens } from "./tokens.ts";

declare module "../../../daemon/server/index.ts" {
  interface ServerHooks {
    /** The sets, which tenants own and which can declare tenants. One part has this hook. */
    readonly declaredSets?: DeclaredSets;
    /** Throws if the fabric cannot get a tenant now, by a command or by a set. Otherwise the result must still hold when its record is written. */
    admitTenant?(action: string): Promise<Compare>;
  }
}

export const tenantsPart = serverPart({
  name: "tenants",
  needs: {
    storage: storePart,
    api: backendsPart,
    authority: issuerPart,
    reports: nodeReportsPart,
    policies: policyPart,
    peers: peersPart,
    publicAddresses: publicAddressesPart,
    watch: serverWatchPart,
  },
  open({ options, clock, parts }, { storage: { store }, api, authority: { issuer }, ...others }) {
    const { registry, acl } = api;
    const httpsPort = options.https?.listen.port;
    const sets = () => parts.hooks.find((hooks) => hooks.declaredSets)?.declaredSets;
    const admit = (action: string) =>
      Promise.all(parts.hooks.flatMap((hooks) => hooks.admitTenant?.(action) ?? []));
    const problems: TenantSources["problems"] = async (tenants) =>
      (await Promise.all(parts.hooks.map(async (hooks) => hooks.tenantProblems?.(tenants) ?? []))).flat();
    const ofPolicies = () =>
      [...registry.tenancy.tenants.keys()].flatMap((tenant) =>
        tenantTokenProblems(registry.acl, tenant).map(
          (facts): Problem => ({ code: "tenant-policy-without-effect", facts, tenant, mentions: ["tokens"] }),
        ),
      );
    let opened: Promise<TenantDirectory> | undefined;
    const directory = () =>
      (opened ??= import("./directory.ts").then(
        (loaded) =>
          new loaded.TenantDirectory({
            ...api,
            ...others,
            issuer,
            sets,
            admit,
            problems,
            store,
            clock,
            httpsPort,
          }),
      ));
    let ofTokens: Promise<TenantTokens> | undefined;
    const tokens = () =>
      (ofTokens ??= import("./tokens.ts").then((loaded) => new loaded.TenantTokens({ ...api, clock })));
    return {
      value: directory,
      operations: async () => (await import("./routes.ts")).tenantOperations(directory, tokens),
      migrations: [
        {
          plan: async () => (await import("./open-routers.ts")).closeOpenRouters(api).plan(),
          apply: async () => (await import("./open-routers.ts")).closeOpenRouters(api).apply(),
        },
      ],
      tenantProblems: ofPolicies,
      status() {
        const { tenants, lost } = registry.tenancy;
        const found: Problem[] = [
          ...(acl?.defaultPolicy === "deny" ? [] : [{ code: "tenants-unprotected" } as const]),
          ...lost.map((name): Problem => ({ code: "tenant-lost", facts: { name } })),
          ...ofPolicies(),
        ];
        return tenants.size === 0 ? [] : [statusRow("tenants", found, { ok: count(tenants.size, "tenant") })];
      },
      async metrics() {
        // Without its store, a server must still deliver the metrics that say so.
        if (registry.acl.tenants.size === 0 || !registry.contact().following) return [];
        return tenantMetrics(await (await directory()).list().catch(() => []));
      },
    };
  },
});

function tenantMetrics(tenants: readonly Tenant[]) {
  const perQuota = (field: "used" | "max") =>
    tenants.flatMap(({ name: tenant, quotas }) =>
      quotaNames.map((quota) => ({
        value: quotas[quota][field],
        labels: { tenant, quota: tenantQuotas[quota].flag },
      })),
    );
  const perTenant = (read: (tenant: Tenant) => number) =>
    tenants.map((tenant) => ({ value: read(tenant), labels: { tenant: tenant.name } }));
  return [
    gauge("heddle.tenant.quota.used", "Use of each quota of a tenant", perQuota("used")),
    gauge("heddle.tenant.quota.max", "Each quota of a tenant", perQuota("max")),
    gauge(
      "heddle.tenant.containers",
      "Containers in the networks of a tenant",
      perTenant(({ networks }) => networks.reduce((sum, { containers }) => sum + containers, 0)),
    ),
    gauge(
      "heddle.tenant.problems",
      "Problems and warnings that `heddle tenant show` lists",
      perTenant(({ problems }) => problems.length),
    ),
  ];
}
