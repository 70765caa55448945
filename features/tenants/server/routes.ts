/** `/v1/heddle/tenants`. A tenant's token reads its own tenant; everything else is the operator's. */
import * as z from "zod";
import { json, networkSpec, type Operation, operation } from "../../../api/index.ts";
import type { Rights } from "../../../registry/index.ts";
import { holdingsShape, newTenantShape, quotaChangesShape, quotasShape, tenantShape } from "../shapes.ts";
import type { TenantDirectory } from "./directory.ts";
import { tenantTokenOperations } from "./token-routes.ts";
import type { TenantTokens } from "./tokens.ts";

const path = "/v1/heddle/tenants";
const argument = { description: "Name of the tenant." };
const answers = { 200: { description: "The tenant.", schema: tenantShape } };

/** `directory` and `tokens` load their code at the first request that needs it. */
export function tenantOperations(
  directory: () => Promise<TenantDirectory>,
  tokens: () => Promise<TenantTokens>,
): readonly Operation[] {
  return [
    ...tenantTokenOperations(tokens),
    operation({
      id: "listTenants",
      needs: "tenant:read",
      method: "GET",
      path,
      summary: "Lists the tenants with their use, limits and problems.",
      answers: { 200: { description: "Tenants, sorted by name.", schema: z.array(tenantShape) } },
      handle: async (call) => json(call, await (await directory()).list(call.rights().tenant, call.rights())),
    }),
    operation({
      id: "addTenant",
      needs: "operator:write",
      method: "POST",
      path,
      summary: "Creates a tenant with a network and a token. It also needs the right to create tokens.",
      body: z.strictObject({
        name: z.string().max(64),
        network: networkSpec.omit({ name: true }).partial({ pools: true }).exactOptional(),
        quotas: quotasShape.exactOptional(),
        adopt: z.boolean().exactOptional().describe("Hands existing entries with the tenant's prefix to it."),
      }),
      answers: { 201: { description: "The tenant, with the secret of its token.", schema: newTenantShape } },
      async handle(call, { body: { network, ...spec } }) {
        assertManagesTokens(call.rights());
        const added = await (await directory()).add(spec, { ...network, pools: network?.pools ?? [] });
        return json(call, added, {}, 201);
      },
    }),
    operation({
      id: "showTenant",
      needs: "tenant:read",
      method: "GET",
      path: `${path}/{name}`,
      summary: "Shows the use, the limits and the problems of a tenant.",
      argument,
      answers,
      async handle(call) {
        const rights = call.rights();
        if (!rights.seesTenant(call.rest)) throw rights.denied("operator", "", "read");
        return json(call, await (await directory()).show(call.rest, rights));
      },
    }),
    operation({
      id: "updateTenant",
      needs: "operator:write",
      method: "PUT",
      path: `${path}/{name}`,
      summary: "Sets quotas of a tenant. `null` restores the default, and quotas that are not named stay.",
      argument,
      body: z.strictObject({ quotas: quotaChangesShape }),
      answers,
      handle: async (call, { body }) => json(call, await (await directory()).update(call.rest, body.quotas)),
    }),
    operation({
      id: "removeTenant",
      needs: "operator:write",
      method: "DELETE",
      path: `${path}/{name}`,
      summary: "Removes a tenant with everything that it owns. It also needs the right to delete tokens.",
      argument,
      query: z.strictObject({ "dry-run": z.literal("").exactOptional().describe("Only lists it.") }),
      answers: { 200: { description: "What the tenant owned, by kind.", schema: holdingsShape } },
      async handle(call, { query }) {
        assertManagesTokens(call.rights());
        const tenants = await directory();
        return json(
          call,
          await ("dry-run" in query ? tenants.inventory(call.rest) : tenants.remove(call.rest)),
        );
      },
    }),
  ];
}

/** A new tenant's token would give an operator keys and services that its own token may not read. */
function assertManagesTokens(rights: Rights): void {
  rights.assert("acl", "", "write");
}
