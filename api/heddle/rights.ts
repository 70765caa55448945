/**
 * `/v1/heddle/acl/rights`: returns the rights of the request's token as rules. Agents follow this route, so that they
 * deny the same requests as their servers and apply changes at once.
 */
import * as z from "zod";
import type { ServerAcl } from "../access/access.ts";
import { blockingRead, type ReadContext } from "../blocking/blocking.ts";
import { json } from "../http/route.ts";
import { type Operation, operation } from "./operation.ts";
import { readParameters } from "./parameters.ts";
import { models } from "./shapes.ts";

const access = z.enum(["deny", "read", "list", "write"]);
const rule = z.strictObject({
  resource: z.enum(["agent", "event", "key", "node", "query", "service", "session", "acl", "operator"]),
  match: z.enum(["exact", "prefix"]),
  name: z.string(),
  access,
});

const rightsShape = z
  .strictObject({
    enabled: z
      .boolean()
      .describe("False if ACLs are off: tokens are ignored, and only root changes the fabric."),
    accessor: z.string().describe("Accessor ID of the token; empty for the anonymous token."),
    defaultAccess: z.enum(["deny", "write"]).describe("Access where no rule applies."),
    rules: z.array(rule).readonly(),
    consulOperator: access
      .exactOptional()
      .describe("The rule `operator` of policies from Consul, which covers only the routes that Consul has."),
    tenant: z.string().exactOptional().describe("The tenant whose token it is. Its rights add to the rules."),
    narrowed: z
      .strictObject({
        tenant: z.string(),
        rules: z.array(rule).readonly(),
        limits: z.strictObject({ operator: access, acl: access, agent: access }),
      })
      .exactOptional()
      .describe("All rights of a tenant's token that is restricted. It replaces `rules` and `tenant`."),
    nodeRules: z
      .array(rule)
      .readonly()
      .exactOptional()
      .describe("Only for the anonymous token: the rules that a node without a token adds for its DNS."),
    expiresAtMs: z.number().exactOptional().describe("Unix time in milliseconds at which the token expires."),
    createdAtMs: z
      .number()
      .exactOptional()
      .describe("Unix time in milliseconds at which a token that expires was created."),
  })
  .register(models, { id: "Rights" });

export type RightsAnswer = z.infer<typeof rightsShape>;

export function rightsOperation(context: ReadContext, acl: ServerAcl | undefined): Operation {
  return operation({
    id: "rights",
    needs: "open",
    method: "GET",
    path: "/v1/heddle/acl/rights",
    summary: "Shows the rights of the request's token.",
    query: z.strictObject(readParameters),
    answers: { 200: { description: "The rules of all its policies.", schema: rightsShape } },
    handle: (call) =>
      blockingRead(context, call, { kind: "acl" }, (headers) => {
        const { spec } = call.rights();
        const shown: RightsAnswer = { enabled: acl !== undefined, ...spec };
        return json(call, shown, headers);
      }),
  });
}
