/** What the API takes and returns about tenants, and what nodes report about them. Released fields stay. */
import * as z from "zod";
import { models, problemCode } from "../../api/index.ts";
import { type QuotaName, quotaNames, type TenantOverview } from "../../base/tenancy/index.ts";

function byQuota<Value extends z.ZodType>(value: Value) {
  return z.strictObject(
    Object.fromEntries(quotaNames.map((name) => [name, value])) as Record<QuotaName, Value>,
  );
}

const amount = z.int().min(0);
const advice = { summary: z.string(), fix: z.string() };

export const quotasShape = byQuota(amount.exactOptional());
export const quotaChangesShape = byQuota(amount.nullable().exactOptional());
export type QuotaChanges = z.infer<typeof quotaChangesShape>;

export const tenantShape = z
  .strictObject({
    name: z.string(),
    createdAtMs: z.number(),
    networks: z.array(
      z.strictObject({
        name: z.string(),
        pools: z.array(z.string()),
        containers: z.int().describe("Addresses in use of one family, according to the nodes' reports."),
      }),
    ),
    machines: z
      .array(z.strictObject({ name: z.string(), alive: z.boolean() }))
      .describe("The nodes that have joined with a token of the tenant."),
    tokens: z.int().describe("Number of its valid ACL tokens."),
    quotas: byQuota(
      z.strictObject({ title: z.string().describe("What it counts."), used: z.int(), max: z.int() }),
    ),
    problems: z.array(z.strictObject(advice)).describe("Includes quotas and pools that are nearly used up."),
  })
  .register(models, { id: "Tenant" }) satisfies z.ZodType<Tenant>;
export type Tenant = TenantOverview;

export const newTenantShape = z.strictObject({
  ...tenantShape.shape,
  token: z.strictObject({ accessor: z.string(), secret: z.string() }),
  httpsPort: z
    .int()
    .exactOptional()
    .describe("Port of the HTTPS API on the answering server, if it has one."),
});
export type NewTenant = Tenant & Omit<z.infer<typeof newTenantShape>, keyof Tenant>;

export const tenantTokenSpec = z.strictObject({
  tenant: z.string().max(64).exactOptional().describe("Default: the tenant of the request's token."),
  description: z.string().max(256).exactOptional(),
  readOnly: z.boolean().exactOptional(),
  ttlMs: z.number().min(1000).exactOptional().describe("Lifetime. It is cut to that of the token's creator."),
});
export type TenantTokenSpec = z.infer<typeof tenantTokenSpec>;

export const tenantTokenShape = z.strictObject({
  id: z.string().describe("The accessor ID, which is not secret."),
  tenant: z.string(),
  description: z.string(),
  origin: z.enum(["operator", "team", "login"]),
  creator: z
    .string()
    .exactOptional()
    .describe("With the origin `team`: the token whose policies it has, and with which it ends."),
  readOnly: z.boolean(),
  restricted: z.boolean().describe("Whether a policy of the operator takes rights of the tenant from it."),
  current: z.boolean().describe("Whether it is the token of the request."),
  createdAtMs: z.number(),
  expiresAtMs: z.number().exactOptional(),
});
export type TenantToken = z.infer<typeof tenantTokenShape>;

export const newTenantTokenShape = tenantTokenShape.extend({ secret: z.string() });
export type NewTenantToken = z.infer<typeof newTenantTokenShape>;

export const holdingsShape = z.array(
  z.strictObject({
    kind: z.string().describe("A noun in the singular, such as `key`."),
    count: z.int(),
    names: z.array(z.string()).describe("The first 100."),
    refusal: z
      .string()
      .exactOptional()
      .describe("Only in a dry run: why these prevent the removal, with the fix."),
  }),
);
export type Holdings = z.infer<typeof holdingsShape>;

/** A node's share `tenant-ports` of its report: the number of published ports, by tenant. */
export const portsShare = z.record(z.string(), z.int());
/** A node's share `tenant-problems`: by tenant, in words that name nothing of the others. */
export const problemsShare = z.record(
  z.string(),
  z.array(z.object({ ...advice, code: problemCode.exactOptional() })),
);
/** A node's share `tenant-entries`: by tenant, its entries that have a problem. The declaration of each code has its sentence. */
export const entriesShare = z.record(z.string(), z.array(z.object({ code: problemCode, names: z.string() })));
