/** Converts tokens, policies and roles to and from Consul's format. Links to deleted policies and roles are left out. */
import { hash } from "node:crypto";
import type {
  AclReads,
  AclRecords,
  Grants,
  PolicyEntry,
  RoleEntry,
  TokenEntry,
  TokenSpec,
} from "../../../registry/index.ts";
import { unrestrictedWarnings } from "../../../registry/index.ts";
import type { BodyFields } from "../../http/body-fields.ts";
import { badRequest } from "../../http/query.ts";

type LinkTargets = AclReads["policies" | "roles"];

/** Replaces a secret for clients without `acl = "write"`. */
export const hiddenSecret = "<hidden>";

export function policyJson(policy: PolicyEntry) {
  return { ...policyListJson(policy), Rules: policy.rules };
}

/** Lists omit the rules. */
export function policyListJson({ id, name, description, rules, datacenters, ...indexes }: PolicyEntry) {
  return {
    ID: id,
    Name: name,
    Description: description,
    Datacenters: unlessEmpty(datacenters),
    Hash: hashOf([name, description, rules, ...datacenters]),
    ...indexesJson(indexes),
  };
}

export function roleJson(acl: AclReads, role: RoleEntry) {
  const content = { Name: role.name, Description: role.description, ...grantsJson(acl, role) };
  return { ID: role.id, ...content, Hash: hashOf(content), ...indexesJson(role) };
}

export function tokenJson(acl: AclReads, token: TokenEntry, showsSecret: boolean) {
  const { id, secret, description, roles, local, authMethod, createdAtMs, expiresAtMs } = token;
  const content = {
    Name: token.displayName,
    Description: description,
    ...grantsJson(acl, token),
    Roles: unlessEmpty(linksJson(acl.roles, roles)),
    Local: local,
  };
  return {
    AccessorID: id,
    SecretID: showsSecret ? secret : hiddenSecret,
    ...content,
    AuthMethod: authMethod && acl.authMethods.get(authMethod)?.name,
    HeddleCreator: token.team?.creator?.id,
    HeddleReadOnly: token.team?.isReadOnly || undefined,
    ExpirationTime: expiresAtMs && new Date(expiresAtMs).toISOString(),
    CreateTime: new Date(createdAtMs).toISOString(),
    Hash: hashOf(content),
    ...indexesJson(token),
  };
}

/** Consul's clients ignore the field, and `heddle acl` prints it. */
export function warningsJson(acl: AclReads, holder: TokenEntry | RoleEntry) {
  return { HeddleWarnings: unlessEmpty(unrestrictedWarnings(holder, acl)) };
}

/** Built-in entries have index 0, which clients take for a missing entry. */
export function indexesJson({ createIndex, modifyIndex }: Pick<TokenEntry, "createIndex" | "modifyIndex">) {
  return { CreateIndex: Math.max(1, createIndex), ModifyIndex: Math.max(1, modifyIndex) };
}

function grantsJson(acl: AclReads, { policies, serviceIdentities, nodeIdentities, templates }: Grants) {
  return {
    Policies: linksJson(acl.policies, policies),
    ServiceIdentities: unlessEmpty(serviceIdentities)?.map(({ serviceName, datacenters }) => ({
      ServiceName: serviceName,
      Datacenters: unlessEmpty(datacenters),
    })),
    NodeIdentities: unlessEmpty(nodeIdentities)?.map(({ nodeName, datacenter }) => ({
      NodeName: nodeName,
      Datacenter: datacenter,
    })),
    TemplatedPolicies: unlessEmpty(templates)?.map(({ template, name, datacenters }) => ({
      TemplateName: template,
      TemplateVariables: name === "" ? undefined : { name },
      Datacenters: unlessEmpty(datacenters),
    })),
  };
}

function linksJson(targets: LinkTargets, ids: readonly string[]) {
  return ids.flatMap((id) => targets.get(id) ?? []).map(({ id, name }) => ({ ID: id, Name: name }));
}

/** With those that a client has read, and sends back. */
const policyFields = new Set(
  "id name description rules datacenters hash createindex modifyindex namespace partition".split(" "),
);
const isEmpty = (value: unknown) => !value || (Array.isArray(value) && value.length === 0);

/** An unknown field may be meant as a restriction, as `ValidDatacenters` is. @throws API_BAD_REQUEST */
export function readPolicy(id: string, body: BodyFields): AclRecords["policies"] {
  body.refuseUnknown(policyFields, isEmpty);
  return {
    id,
    name: body.text("name") ?? "",
    description: body.text("description") ?? "",
    rules: body.text("rules") ?? "",
    datacenters: body.texts("datacenters") ?? [],
  };
}

/** @throws API_BAD_REQUEST */
export function readRole(acl: AclReads, id: string, body: BodyFields): AclRecords["roles"] {
  return {
    id,
    name: body.text("name") ?? "",
    description: body.text("description") ?? "",
    ...readGrants(acl, body),
  };
}

/** Ignores `AuthMethod`, which only a login sets. @throws API_BAD_REQUEST */
export function readToken(acl: AclReads, body: BodyFields): TokenSpec {
  const id = body.text("accessorid");
  const secret = body.text("secretid");
  const displayName = body.text("name");
  return {
    description: body.text("description") ?? "",
    ...readGrants(acl, body),
    roles: readLinks(acl.roles, "role", body.list("roles")),
    local: body.boolean("local") ?? false,
    ...readExpiry(body),
    ...(id && { id }),
    ...(secret && { secret }),
    ...(displayName && { displayName }),
  };
}

function readExpiry(body: BodyFields): Pick<TokenSpec, "ttlMs" | "expiresAtMs"> {
  const ttlMs = body.durationMs("expirationttl");
  const time = body.text("expirationtime");
  if (!time) return ttlMs ? { ttlMs } : {};
  if (ttlMs) throw badRequest("Token Expiration TTL and Expiration Time cannot both be set");
  const expiresAtMs = Date.parse(time);
  // Without a zone, the time would depend on the server's.
  if (Number.isNaN(expiresAtMs) || !/^\d{4}-\d\d-\d\dT[\d:.]+(Z|[+-]\d\d:\d\d)$/.test(time))
    throw badRequest("Invalid ExpirationTime: expected RFC 3339, for example 2030-01-31T12:00:00Z");
  return { expiresAtMs };
}

function readGrants(acl: AclReads, body: BodyFields): Grants {
  return {
    policies: readLinks(acl.policies, "policy", body.list("policies")),
    serviceIdentities: body.list("serviceidentities").map((one) => ({
      serviceName: one.text("servicename") ?? "",
      datacenters: one.texts("datacenters") ?? [],
    })),
    nodeIdentities: body.list("nodeidentities").map((one) => ({
      nodeName: one.text("nodename") ?? "",
      datacenter: one.text("datacenter") ?? "",
    })),
    templates: body.list("templatedpolicies").map((one) => ({
      template: one.text("templatename") ?? "",
      name: one.object("templatevariables")?.text("name") ?? "",
      datacenters: one.texts("datacenters") ?? [],
    })),
  };
}

/** Returns ids without duplicates. A link has an ID or, failing that, a name. */
function readLinks(targets: LinkTargets, noun: string, links: readonly BodyFields[]): string[] {
  const ids = links.map((link) => {
    const name = link.text("name") ?? "";
    const id = link.text("id") || targets.find(name)?.id;
    if (!id) throw badRequest(`No such ACL ${noun} with name ${JSON.stringify(name)}`);
    return id.toLowerCase();
  });
  return [...new Set(ids)];
}

function unlessEmpty<Item>(items: readonly Item[]): readonly Item[] | undefined {
  return items.length > 0 ? items : undefined;
}

function hashOf(content: unknown): string {
  return hash("sha256", JSON.stringify(content), "base64");
}
