/** The fields that ACL tokens, roles and policies share: as options, in requests and in the output. */
import type { ApiClient } from "../../api/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { printable } from "../../base/files/index.ts";
import { isUuid } from "../../registry/index.ts";
import type { RemoteOptions } from "../options.ts";

export interface GrantOptions extends RemoteOptions {
  readonly description?: string;
  /** Each list is `false` after its `--no-…` option. */
  readonly policy?: readonly string[] | false;
  readonly role?: readonly string[] | false;
  readonly serviceIdentity?: readonly string[] | false;
  readonly nodeIdentity?: readonly string[] | false;
  readonly templatedPolicy?: readonly string[] | false;
}

export interface Named {
  readonly ID: string;
  readonly Name: string;
}

export interface Grants {
  readonly Description: string;
  readonly Policies: readonly Named[];
  readonly Roles?: readonly Named[];
  readonly ServiceIdentities?: readonly { readonly ServiceName: string }[];
  readonly NodeIdentities?: readonly { readonly NodeName: string }[];
  readonly TemplatedPolicies?: readonly {
    readonly TemplateName: string;
    readonly TemplateVariables?: { readonly name: string };
  }[];
  readonly HeddleReadOnly?: boolean;
  readonly HeddleCreator?: string;
  readonly HeddleWarnings?: readonly string[];
}

/** Prints the server's warnings about a token or role that was written. */
export function warnOf<Written extends Grants>(written: Written): Written {
  for (const warning of written.HeddleWarnings ?? []) process.stderr.write(`heddle: ${printable(warning)}\n`);
  return written;
}

/** Returns only the fields whose options are given. @throws CLI_USAGE */
export function grantsOf(options: GrantOptions): object {
  const list = (field: string, texts: GrantOptions["policy"], parse: (text: string) => object) =>
    texts !== undefined && { [field]: (texts || []).map(parse) };
  return {
    ...(options.description !== undefined && { Description: options.description }),
    ...list("Policies", options.policy, (Name) => ({ Name })),
    ...list("Roles", options.role, (Name) => ({ Name })),
    ...list("ServiceIdentities", options.serviceIdentity, (text) => {
      const [ServiceName, datacenters] = text.split(":");
      return { ServiceName, ...(datacenters && { Datacenters: datacenters.split(",") }) };
    }),
    ...list("NodeIdentities", options.nodeIdentity, (text) => {
      const [NodeName, Datacenter] = text.split(":");
      if (Datacenter) return { NodeName, Datacenter };
      throw new FabricError(
        "CLI_USAGE",
        `read --node-identity ${JSON.stringify(text)}: expected NAME:DATACENTER, for example web-1:dc1`,
      );
    }),
    ...list("TemplatedPolicies", options.templatedPolicy, (text) => {
      const [TemplateName, ...name] = text.split(":");
      return { TemplateName, TemplateVariables: { Name: name.join(":") } };
    }),
  };
}

export function rightsOf(grants: Grants): string {
  const {
    Policies,
    Roles = [],
    ServiceIdentities = [],
    NodeIdentities = [],
    TemplatedPolicies = [],
  } = grants;
  return [
    ...Policies.map(({ Name }) => Name),
    ...Roles.map(({ Name }) => `role ${Name}`),
    ...ServiceIdentities.map(({ ServiceName }) => `service ${ServiceName}`),
    ...NodeIdentities.map(({ NodeName }) => `node ${NodeName}`),
    ...TemplatedPolicies.map(({ TemplateName, TemplateVariables }) =>
      TemplateVariables ? `${TemplateName}:${TemplateVariables.name}` : TemplateName,
    ),
    ...(grants.HeddleReadOnly ? ["read-only"] : []),
    ...(grants.HeddleCreator ? [`as token ${grants.HeddleCreator}`] : []),
  ].join(", ");
}

/** Returns one line per field that is defined. */
export function fieldLines(fields: Readonly<Record<string, string | undefined>>): string {
  return Object.entries(fields)
    .flatMap(([name, value]) => (value === undefined ? [] : `${name.padEnd(12)} ${printable(value) || "-"}`))
    .join("\n");
}

/** Finds a policy or role by name, else by ID. @throws CLI_NOT_FOUND */
export async function findNamed<Entry extends Named>(
  client: ApiClient,
  kind: "policy" | "role",
  name: string,
): Promise<Entry> {
  const found =
    (await client.find("GET", `/v1/acl/${kind}/name/${encodeURIComponent(name)}`)) ??
    (isUuid(name) && (await client.find("GET", `/v1/acl/${kind}/${name}`)));
  if (found) return JSON.parse(found.body.toString()) as Entry;
  throw new FabricError(
    "CLI_NOT_FOUND",
    `find ${kind} ${JSON.stringify(name)}: no such name or ID; \`heddle acl ${kind} ls\` lists them`,
  );
}
