/** The sources of a token's rights: policies, roles and templated policies. */
import { policyTemplate, policyTemplates, syntheticPolicy } from "../../../../registry/index.ts";
import type { Route } from "../../../http/route.ts";
import {
  policyJson,
  policyListJson,
  readPolicy,
  readRole,
  roleJson,
  warningsJson,
} from "../../json/acl-json.ts";
import { asId, collectionRoutes } from "./collection.ts";
import { type AclContext, bodyOf, reading } from "./handlers.ts";

export function policyRoutes(context: AclContext): Route[] {
  const { reads, writer } = context.acl;
  return collectionRoutes(context, {
    kind: "policies",
    path: "/v1/acl/policy",
    listPath: "/v1/acl/policies",
    writer: writer.policies,
    list: () => reads.policies.list(),
    find: (id) => reads.policies.get(asId(id)),
    findNamed: (name) => reads.policies.find(name),
    parse: readPolicy,
    show: policyJson,
    showListed: policyListJson,
  });
}

export function roleRoutes(context: AclContext): Route[] {
  const { reads, writer } = context.acl;
  return collectionRoutes(context, {
    kind: "roles",
    path: "/v1/acl/role",
    listPath: "/v1/acl/roles",
    writer: writer.roles,
    filters: { policy: ({ policies }, id) => policies.includes(id) },
    list: () => reads.roles.list(),
    find: (id) => reads.roles.get(asId(id)),
    findNamed: (name) => reads.roles.find(name),
    parse: (id, body) => readRole(reads, id, body),
    show: (role) => ({ ...roleJson(reads, role), ...warningsJson(reads, role) }),
    showListed: (role) => roleJson(reads, role),
  });
}

export function templateRoutes(context: AclContext): Route[] {
  const list = reading(context, () =>
    Object.fromEntries([...policyTemplates.keys()].map((name) => [name, templateJson(name)])),
  );
  const read = reading(context, ({ rest }) => templateJson(rest));
  const preview = reading(context, (call) =>
    policyJson(
      syntheticPolicy({ template: call.rest, name: bodyOf(call).text("name") ?? "", datacenters: [] }),
    ),
  );
  return [
    { path: "/v1/acl/templated-policies", methods: { GET: list } },
    { path: "/v1/acl/templated-policy/name/*", methods: { GET: read } },
    { path: "/v1/acl/templated-policy/preview/*", methods: { POST: preview } },
  ];
}

function templateJson(name: string) {
  const { description, rules, names } = policyTemplate(name);
  const schema = {
    type: "object",
    properties: { name: { type: "string", minLength: 1 } },
    required: ["name"],
  };
  return {
    TemplateName: name,
    Schema: names ? JSON.stringify(schema) : "",
    Template: rules,
    Description: description,
  };
}
