/**
 * Templated policies: built-in rules for common jobs, with at most one variable. Service and node identities are
 * short forms of the first two.
 */
import { hash } from "node:crypto";
import { FabricError } from "../../base/errors/index.ts";
import { tenantNameGrammar } from "../../base/tenancy/index.ts";
import type { Grants, PolicyEntry, TemplateUse } from "./acl-model.ts";
import { tenantRules, tenantTemplate } from "./tenant-rules.ts";

export interface PolicyTemplate {
  readonly description: string;
  readonly rules: string;
  /** Valid values of `{{.Name}}`, none of which needs quoting. Absent if the template has no variable. */
  readonly names?: RegExp;
}

export const dnsTemplate = "builtin/dns";

const write = (resource: string, name: string) => `${resource} "${name}" { policy = "write" }\n`;
const readAll = (...resources: string[]) =>
  resources.map((resource) => `${resource}_prefix "" { policy = "read" }\n`).join("");

export const policyTemplates: ReadonlyMap<string, PolicyTemplate> = new Map(
  Object.entries({
    "builtin/service": {
      description: "Registers one service and discovers all services and nodes",
      rules:
        write("service", "{{.Name}}") +
        write("service", "{{.Name}}-sidecar-proxy") +
        readAll("service", "node"),
      names: /^[a-z0-9]([a-z0-9\-_]{0,254}[a-z0-9])?$/,
    },
    "builtin/node": {
      description: "Registers one node and discovers all services",
      rules: write("node", "{{.Name}}") + readAll("service"),
      names: /^[a-z0-9]([a-z0-9\-_.]{0,254}[a-z0-9])?$/i,
    },
    [dnsTemplate]: {
      description: "Resolves all services, nodes and prepared queries",
      rules: readAll("node", "service", "query"),
    },
    "builtin/nomad-server": {
      description: "Runs a Nomad server, which manages tokens and registers any service",
      rules: `acl = "write"\n${readAll("agent", "node")}${write("service_prefix", "")}`,
    },
    "builtin/nomad-client": {
      description: "Runs a Nomad client, which registers any service and reads all keys",
      rules: readAll("agent", "node", "key") + write("service_prefix", ""),
    },
    [tenantTemplate]: {
      description: "Manages everything that one tenant owns",
      rules: tenantRules("{{.Name}}")
        .map(({ resource, name, access }) => `${resource}_prefix "${name}" { policy = "${access}" }\n`)
        .join(""),
      names: tenantNameGrammar,
    },
  }),
);

/** @throws REGISTRY_INVALID */
export function policyTemplate(name: string): PolicyTemplate {
  const template = policyTemplates.get(name);
  if (template) return template;
  throw new FabricError(
    "REGISTRY_INVALID",
    `Invalid templated policy name ${JSON.stringify(name.slice(0, 64))}; use ${[...policyTemplates.keys()].join(", ")}`,
  );
}

/** Returns the policy that a template stands for. It is never stored. @throws REGISTRY_INVALID */
export function syntheticPolicy({ template, name, datacenters }: TemplateUse): PolicyEntry {
  const { rules: text, names } = policyTemplate(template);
  if (names ? !names.test(name) : name !== "") {
    const advice = names ? "use lower-case letters, digits, '-' and '_'" : "this template takes none";
    throw new FabricError(
      "REGISTRY_INVALID",
      `apply ${template}: invalid name ${JSON.stringify(name.slice(0, 64))}; ${advice}`,
    );
  }
  const rules = text.replaceAll("{{.Name}}", name);
  const id = hash("sha256", rules).slice(0, 32);
  const description = `synthetic policy generated from templated policy: ${template}`;
  return {
    id,
    name: `synthetic-policy-${id}`,
    description,
    rules,
    datacenters,
    createIndex: 0,
    modifyIndex: 0,
  };
}

/** Returns the policies of all identities and templates. @throws REGISTRY_INVALID */
export function syntheticPolicies({ serviceIdentities, nodeIdentities, templates }: Grants): PolicyEntry[] {
  return [
    ...serviceIdentities.map(({ serviceName: name, datacenters }) => ({
      template: "builtin/service",
      name,
      datacenters,
    })),
    ...nodeIdentities.map(({ nodeName: name, datacenter }) => ({
      template: "builtin/node",
      name,
      datacenters: [datacenter],
    })),
    ...templates,
  ].map(syntheticPolicy);
}
