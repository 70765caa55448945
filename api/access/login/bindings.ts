/**
 * Applies binding rules to a verified identity.
 *
 * Always holds: a rule grants nothing if its selector cannot be evaluated, or if its name uses an empty attribute. A name that
 * is built from a claim never gives a built-in policy.
 */
import {
  type AclReads,
  type AclRecords,
  builtinPolicies,
  type Grants,
  syntheticPolicy,
  tenantUses,
} from "../../../registry/index.ts";
import { turn } from "../../blocking/turns.ts";
import { compileFilter } from "../../consul/filter/evaluate.ts";
import { select } from "../../consul/filter/select.ts";
import { badRequest } from "../../http/query.ts";
import { type Identity, loginDenied } from "./verifier.ts";

type BindingRule = AclRecords["bindingRules"];
type BoundGrants = Grants & { readonly roles: readonly string[] };

export const variablePattern = /\$\{([^}]*)\}/g;

/** @throws REGISTRY_PERMISSION_DENIED if no rule grants anything */
export async function boundGrants(
  acl: AclReads,
  method: AclRecords["authMethods"],
  identity: Identity,
  datacenter: string,
): Promise<BoundGrants> {
  const rules = acl.bindingRules.list().filter((rule) => rule.authMethod === method.id);
  const grants = await grantsOf(acl, rules, identity, datacenter);
  if (Object.values(grants).every(({ length }) => length === 0))
    throw loginDenied("no binding rule of the auth method grants this identity any right");
  // Nomad logs in separately for each service, and its rules give such a login only the service's name. If the tasks of the
  // same job are a tenant's, the name with that tenant's prefix is added, by which the agent knows the job's owner.
  const { nomad_service: service, ...ofTask } = identity.attributes["value"] ?? {};
  if (service === undefined) return grants;
  const task = { ...identity, attributes: { ...identity.attributes, value: ofTask } };
  const tenant = tenantUses(await grantsOf(acl, rules, task, datacenter), acl)[0]?.name;
  const own = grants.serviceIdentities.find(({ serviceName }) => serviceName === `${service}`.toLowerCase());
  if (tenant === undefined || !acl.tenants.has(tenant) || !own) return grants;
  const prefixed = { ...own, serviceName: `${tenant}-${own.serviceName}` };
  return { ...grants, serviceIdentities: [...grants.serviceIdentities, prefixed] };
}

async function grantsOf(
  acl: AclReads,
  ofMethod: readonly BindingRule[],
  identity: Identity,
  datacenter: string,
): Promise<BoundGrants> {
  const rules: BindingRule[] = [];
  for (const rule of ofMethod) if (await selects(rule, identity)) rules.push(rule);
  const variables = variablesOf(identity);
  const rulesOf = (type: BindingRule["bindType"]) => rules.filter(({ bindType }) => bindType === type);
  const namesOf = (type: BindingRule["bindType"]) => [
    ...new Set(rulesOf(type).flatMap(({ bindName }) => interpolate(bindName, variables) ?? [])),
  ];
  return {
    roles: namesOf("role").flatMap((name) => acl.roles.find(name)?.id ?? []),
    policies: namesOf("policy").flatMap((name) => {
      const id = acl.policies.find(name)?.id;
      const isComputed = !rulesOf("policy").some(({ bindName }) => bindName === name);
      return id === undefined || (isComputed && builtinPolicies.some((each) => each.id === id)) ? [] : id;
    }),
    serviceIdentities: namesOf("service").map((serviceName) => ({ serviceName, datacenters: [] })),
    nodeIdentities: namesOf("node").map((nodeName) => ({ nodeName, datacenter })),
    templates: rulesOf("templated-policy").flatMap(({ bindName: template, bindVariable }) => {
      const name = interpolate(bindVariable, variables);
      return name === undefined ? [] : { template, name, datacenters: [] };
    }),
  };
}

/** Tries the rule with a sample value for each variable. @throws API_BAD_REQUEST, REGISTRY_INVALID */
export function assertBindingRule(
  { selector, bindType, bindName, bindVariable }: BindingRule,
  variables: readonly string[],
): void {
  const invalid = (reason: string) => badRequest(`Invalid Binding Rule: ${reason}`);
  if (selector !== "") compileFilter(selector);
  const isTemplate = bindType === "templated-policy";
  if (!isTemplate && bindVariable !== "") throw invalid("BindVars require the BindType templated-policy");
  const name = interpolate(
    isTemplate ? bindVariable : bindName,
    new Map(variables.map((each) => [each, "x"])),
  );
  if (name === undefined)
    throw invalid(`unknown variable; the auth method has ${variables.join(", ") || "none"}`);
  if (bindType !== "role" && bindType !== "policy")
    syntheticPolicy({ template: isTemplate ? bindName : `builtin/${bindType}`, name, datacenters: [] });
  else if (!/^[\w/-]+$/.test(name)) throw invalid(`BindName must be the name of a ${bindType}`);
}

async function selects({ selector }: BindingRule, { attributes, absent }: Identity): Promise<boolean> {
  if (selector === "") return true;
  // A method may have many rules, and compiling a selector takes up to a few milliseconds.
  await turn(selects);
  const emptyValue = (group: string, name: string) =>
    Object.entries(absent?.[group] ?? {}).find(([known]) => known === name)?.[1];
  try {
    return (await select(compileFilter(selector, emptyValue), [attributes], (item) => item)).length > 0;
  } catch {
    return false;
  }
}

function variablesOf(identity: Identity): ReadonlyMap<string, string> {
  const variables = new Map<string, string>();
  // Lower-casing maps some other characters to ASCII (U+212A to k), which would produce another user's name.
  for (const [group, attributes] of Object.entries(identity.attributes))
    for (const [name, value] of Object.entries(attributes))
      if (typeof value === "string" && /^[ -~]+$/.test(value))
        variables.set(`${group}.${name}`, value.toLowerCase());
  return variables;
}

/** Returns undefined if a variable has no value. */
function interpolate(text: string, variables: ReadonlyMap<string, string>): string | undefined {
  if (text.matchAll(variablePattern).some(([, name = ""]) => !variables.has(name.trim()))) return undefined;
  return text.replace(variablePattern, (_, name: string) => variables.get(name.trim()) ?? "");
}
