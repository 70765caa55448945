/** Auth methods and their binding rules. The rules of a deleted method do not exist. */
import {
  type AclReads,
  type AclRecords,
  type AuthMethodEntry,
  type BindingRuleEntry,
  bindTypes,
  formatGoDuration,
} from "../../../../registry/index.ts";
import { assertBindingRule } from "../../../access/login/bindings.ts";
import { assertTokenNameFormat } from "../../../access/login/token-name.ts";
import { verifierOf } from "../../../access/login/verifiers.ts";
import type { BodyFields } from "../../../http/body-fields.ts";
import { badRequest } from "../../../http/query.ts";
import type { Route } from "../../../http/route.ts";
import { hiddenSecret, indexesJson } from "../../json/acl-json.ts";
import { asId, collectionRoutes } from "./collection.ts";
import { type AclContext, maySeeSecrets } from "./handlers.ts";

export function authMethodRoutes(context: AclContext): Route[] {
  const { reads: acl, writer } = context.acl;
  const methodOf = (rule: BindingRuleEntry) => acl.authMethods.get(rule.authMethod);
  return [
    ...collectionRoutes(context, {
      kind: "authMethods",
      path: "/v1/acl/auth-method",
      listPath: "/v1/acl/auth-methods",
      writer: writer.authMethods,
      list: () => acl.authMethods.list(),
      find: (name) => acl.authMethods.find(name),
      parse: readMethod,
      show: (method, call) => ({
        ...methodJson(method),
        Config: maySeeSecrets(call) ? method.config : withoutSecrets(method.config),
      }),
      showListed: methodJson,
    }),
    ...collectionRoutes(context, {
      kind: "bindingRules",
      path: "/v1/acl/binding-rule",
      listPath: "/v1/acl/binding-rules",
      writer: writer.bindingRules,
      filters: { authmethod: (rule, name) => methodOf(rule)?.name.toLowerCase() === name },
      list: () => acl.bindingRules.list().filter(methodOf),
      find: (id) => {
        const rule = acl.bindingRules.get(asId(id));
        return rule && methodOf(rule) ? rule : undefined;
      },
      parse: (id, body, current) => readRule(acl, id, body, current && methodOf(current)),
      show: (rule) => ({ ...ruleJson(rule), AuthMethod: methodOf(rule)?.name }),
    }),
  ];
}

async function readMethod(
  id: string,
  body: BodyFields,
  current?: AuthMethodEntry,
): Promise<AclRecords["authMethods"]> {
  const tokenNameFormat = body.text("tokennameformat")?.trim();
  const method = {
    id,
    name: body.text("name") || (current?.name ?? ""),
    type: body.text("type") || (current?.type ?? ""),
    displayName: body.text("displayname") ?? "",
    description: body.text("description") ?? "",
    tokenTtlMs: body.durationMs("maxtokenttl") ?? 0,
    tokenLocality: body.text("tokenlocality") ?? "",
    ...(tokenNameFormat && { tokenNameFormat }),
    config: body.object("config") ? (body.value("config") as AuthMethodEntry["config"]) : {},
  };
  if (current && (method.name.toLowerCase() !== current.name.toLowerCase() || method.type !== current.type))
    throw badRequest("Invalid Auth Method: Name and Type cannot change; create another method");
  assertTokenNameFormat(method, (await verifierOf(method)).variables);
  return method;
}

async function readRule(
  acl: AclReads,
  id: string,
  body: BodyFields,
  currentMethod: AuthMethodEntry | undefined,
): Promise<AclRecords["bindingRules"]> {
  const methodName = body.text("authmethod") || (currentMethod?.name ?? "");
  const method = acl.authMethods.find(methodName);
  if (!method)
    throw badRequest(`Invalid Binding Rule: no auth method is named ${JSON.stringify(methodName)}`);
  if (currentMethod && currentMethod.id !== method.id)
    throw badRequest("Invalid Binding Rule: AuthMethod cannot change; create another rule");
  const bindType = bindTypes.find((type) => type === body.text("bindtype"));
  if (!bindType) throw badRequest(`Invalid Binding Rule: unknown BindType; use ${bindTypes.join(", ")}`);
  const rule = {
    id,
    description: body.text("description") ?? "",
    authMethod: method.id,
    selector: body.text("selector") ?? "",
    bindType,
    bindName: body.text("bindname") ?? "",
    bindVariable: body.object("bindvars")?.text("name") ?? "",
  };
  assertBindingRule(rule, (await verifierOf(method)).variables);
  return rule;
}

function methodJson(method: AuthMethodEntry) {
  return {
    Name: method.name,
    Type: method.type,
    DisplayName: method.displayName || undefined,
    Description: method.description || undefined,
    MaxTokenTTL: method.tokenTtlMs === 0 ? undefined : formatGoDuration(method.tokenTtlMs),
    TokenLocality: method.tokenLocality || undefined,
    TokenNameFormat: method.tokenNameFormat,
    ...indexesJson(method),
  };
}

/** Fields are read in any case and with underscores, so every such spelling is hidden. */
function withoutSecrets(config: AuthMethodEntry["config"]) {
  const isSecret = (name: string) => name.toLowerCase().replaceAll("_", "") === "serviceaccountjwt";
  return Object.fromEntries(
    Object.entries(config).map(([name, value]) => [name, isSecret(name) ? hiddenSecret : value]),
  );
}

function ruleJson(rule: BindingRuleEntry) {
  return {
    ID: rule.id,
    Description: rule.description,
    Selector: rule.selector,
    BindType: rule.bindType,
    BindName: rule.bindName,
    BindVars: rule.bindVariable === "" ? undefined : { name: rule.bindVariable },
    ...indexesJson(rule),
  };
}
