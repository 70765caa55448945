/** Tokens. A token can read itself without any right. One that has expired or lost its auth method does not exist. */
import { FabricError } from "../../../../base/errors/index.ts";
import {
  type AclReads,
  expandToken,
  isValidToken,
  type TokenEntry,
  type TokenSpec,
} from "../../../../registry/index.ts";
import { secretOf } from "../../../access/access.ts";
import { blockingRead } from "../../../blocking/blocking.ts";
import { badRequest } from "../../../http/query.ts";
import { argument, type Call, json, type Route } from "../../../http/route.ts";
import { policyJson, readToken, roleJson, tokenJson, warningsJson } from "../../json/acl-json.ts";
import {
  type AclContext,
  filtered,
  type ListFilters,
  maySeeSecrets,
  reading,
  withoutRights,
  writing,
} from "./handlers.ts";

const missingAccessor = "Missing token AccessorID";

export function tokenRoutes(context: AclContext): Route[] {
  const { reads: acl, writer, rights } = context.acl;
  const isValid = (token: TokenEntry) => isValidToken(token, acl, context.clock);
  const existing = (accessor: string) => {
    const token = acl.tokens.get(accessor);
    if (token && isValid(token)) return token;
    throw new FabricError("REGISTRY_TOKEN_UNKNOWN", "ACL not found: there is no such token");
  };
  const withSecret = (token: TokenEntry) => tokenJson(acl, token, true);
  const written = (token: TokenEntry) => ({ ...withSecret(token), ...warningsJson(acl, token) });
  const filters: ListFilters<TokenEntry> = {
    policy: ({ policies }, id) => policies.includes(id),
    role: ({ roles }, id) => roles.includes(id),
    servicename: ({ serviceIdentities, templates }, name) =>
      serviceIdentities.some(({ serviceName }) => serviceName === name) ||
      templates.some((use) => use.template === "builtin/service" && use.name === name),
    authmethod: ({ authMethod }, name) =>
      authMethod !== undefined && authMethod === acl.authMethods.find(name)?.id,
  };

  const bootstrap = withoutRights(context, async (call, body) => {
    if (!acl.isBootstrapped && !context.isFromNode(call))
      throw new FabricError(
        "REGISTRY_PERMISSION_DENIED",
        "Permission denied: only root gets the first token; run `heddle acl bootstrap` as root on a server's host",
      );
    const token = await writer.bootstrap(body.text("bootstrapsecret") || undefined);
    return { ID: token.secret, ...withSecret(token) };
  });
  const self = (call: Call) =>
    blockingRead(context, call, { kind: "acl" }, (headers) =>
      json(call, withSecret(rights.tokenOf(secretOf(call.request, call.query))), headers),
    );
  const list = reading(context, (call) => {
    const showsSecret = maySeeSecrets(call);
    const tokens = filtered(acl.tokens.list(), call.query, filters).filter(isValid);
    return tokens.map((token) => tokenJson(acl, token, showsSecret));
  });
  const read = reading(context, (call) => {
    const token = existing(argument(call, missingAccessor));
    const isExpanded = call.query.flag("expanded", "Invalid value for ?expanded");
    return {
      ...tokenJson(acl, token, maySeeSecrets(call)),
      ...(isExpanded && expansionJson(context, token)),
    };
  });
  const create = writing(context, async (_call, body) =>
    written(await writer.createToken(readToken(acl, body))),
  );
  const updateOrClone = writing(context, async (call, body) => {
    const [, accessor, clone] = /^([^/]+)(\/clone)?$/.exec(call.rest) ?? [];
    if (!accessor) throw badRequest(missingAccessor);
    if (clone)
      return withSecret(await writer.createToken(copyOf(acl, existing(accessor), body.text("description"))));
    if ((body.text("accessorid") || accessor).toLowerCase() !== accessor.toLowerCase())
      throw badRequest("Token Accessor ID in URL and payload do not match");
    return written(await writer.updateToken(existing(accessor), readToken(acl, body)));
  });
  const remove = writing(context, async (call) => {
    const token = acl.tokens.get(argument(call, missingAccessor));
    if (token) await writer.deleteToken(token);
    return true;
  });

  return [
    { path: "/v1/acl/bootstrap", methods: { PUT: bootstrap }, ignoresToken: true },
    { path: "/v1/acl/tokens", methods: { GET: list } },
    { path: "/v1/acl/token", methods: { PUT: create, POST: create } },
    { path: "/v1/acl/token/self", methods: { GET: self } },
    {
      path: "/v1/acl/token/*",
      methods: { GET: read, PUT: updateOrClone, POST: updateOrClone, DELETE: remove },
    },
  ];
}

/** A copy expires together with its original, and has the same creator. */
function copyOf(acl: AclReads, token: TokenEntry, description: string | undefined): TokenSpec {
  const { policies, roles, serviceIdentities, nodeIdentities, templates, local, expiresAtMs, team } = token;
  if (token.authMethod !== undefined) throw badRequest("Cannot clone a token created from an auth method");
  return {
    serviceIdentities,
    nodeIdentities,
    templates,
    local,
    description: description || token.description,
    policies: policies.filter((id) => acl.policies.get(id)),
    roles: roles.filter((id) => acl.roles.get(id)),
    ...(expiresAtMs !== undefined && { expiresAtMs }),
    ...(team && { team }),
  };
}

function expansionJson({ acl: { reads }, defaultPolicy, node }: AclContext, token: TokenEntry) {
  const { policies, roles } = expandToken(token, reads);
  return {
    ExpandedPolicies: policies.map(policyJson),
    ExpandedRoles: roles.map((role) => roleJson(reads, role)),
    NamespaceDefaultPolicyIDs: null,
    NamespaceDefaultRoleIDs: null,
    AgentACLDefaultPolicy: defaultPolicy,
    AgentACLDownPolicy: "extend-cache",
    ResolvedByAgent: node,
  };
}
