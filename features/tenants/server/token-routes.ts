/** `/v1/heddle/tenant-tokens`. A tenant's token manages tokens of its own tenant; any other token needs the right `acl`. */
import * as z from "zod";
import { json, type Operation, operation } from "../../../api/index.ts";
import { newTenantTokenShape, tenantTokenShape, tenantTokenSpec } from "../shapes.ts";
import type { TenantTokens } from "./tokens.ts";

const path = "/v1/heddle/tenant-tokens";

/** `tokens` loads its code at the first request. */
export function tenantTokenOperations(tokens: () => Promise<TenantTokens>): readonly Operation[] {
  return [
    operation({
      id: "listTenantTokens",
      needs: "guarded",
      method: "GET",
      path,
      summary: "Lists the valid tokens of tenants, without their secrets.",
      query: tenantTokenSpec.pick({ tenant: true }),
      answers: { 200: { description: "Tokens, oldest first.", schema: z.array(tenantTokenShape) } },
      async handle(call, { query }) {
        const loaded = await tokens();
        call.rights().assertOwn("acl", "", "read");
        return json(call, loaded.list(call.rights(), query.tenant));
      },
    }),
    operation({
      id: "createTenantToken",
      needs: "guarded",
      method: "POST",
      path,
      summary:
        "Creates a token of a tenant. If a tenant's token creates it, it is never stronger and never lasts longer.",
      body: tenantTokenSpec,
      answers: { 201: { description: "The token, with its secret.", schema: newTenantTokenShape } },
      async handle(call, { body }) {
        const loaded = await tokens();
        call.rights().assertOwn("acl", "", "write");
        return json(call, await loaded.create(call.rights(), body), {}, 201);
      },
    }),
    operation({
      id: "revokeTenantToken",
      needs: "guarded",
      method: "DELETE",
      path: `${path}/{id}`,
      summary: "Revokes a token of a tenant, with all tokens that it has created.",
      argument: { description: "ID of the token." },
      answers: { 200: { description: "The revoked tokens.", schema: z.array(tenantTokenShape) } },
      async handle(call) {
        const loaded = await tokens();
        call.rights().assertOwn("acl", "", "write");
        return json(call, await loaded.revoke(call.rights(), call.rest));
      },
    }),
  ];
}
