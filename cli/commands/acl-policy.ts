/** `heddle acl policy create | update | ls | show | rm`. */
import { printable } from "../../base/files/index.ts";
import { connect } from "../connection.ts";
import type { RemoteOptions } from "../options.ts";
import { print } from "../print.ts";
import { textFrom } from "../standard-input.ts";
import { table } from "../table.ts";
import { fieldLines, findNamed } from "./acl-fields.ts";

interface PolicyOptions extends RemoteOptions {
  readonly name?: string;
  readonly description?: string;
  readonly rules?: string;
  readonly validDatacenter?: readonly string[];
}

export interface Policy {
  readonly ID: string;
  readonly Name: string;
  readonly Description: string;
  readonly Rules?: string;
  readonly Datacenters?: readonly string[];
}

export async function create(options: PolicyOptions): Promise<void> {
  const policy = await connect(options).json<Policy>("PUT", "/v1/acl/policy", await contentOf(options));
  print(options, policy, () => shown(policy));
}

export async function update(name: string, options: PolicyOptions): Promise<void> {
  const client = connect(options);
  const { ID, Name, Description, Rules, Datacenters } = await findNamed<Policy>(client, "policy", name);
  const body = { ID, Name, Description, Rules, Datacenters, ...(await contentOf(options)) };
  const policy = await client.json<Policy>("PUT", `/v1/acl/policy/${ID}`, body);
  print(options, policy, () => shown(policy));
}

export async function list(options: RemoteOptions): Promise<void> {
  const policies = await connect(options).json<readonly Policy[]>("GET", "/v1/acl/policies");
  print(options, policies, () =>
    table(
      ["NAME", "ID", "DESCRIPTION"],
      policies.map(({ Name, ID, Description }) => [Name, ID, Description]),
    ),
  );
}

export async function show(name: string, options: RemoteOptions): Promise<void> {
  const policy = await findNamed<Policy>(connect(options), "policy", name);
  print(options, policy, () => shown(policy));
}

export async function remove(name: string, options: RemoteOptions): Promise<void> {
  const client = connect(options);
  const { ID, Name } = await findNamed<Policy>(client, "policy", name);
  await client.send("DELETE", `/v1/acl/policy/${ID}`);
  print(options, { removed: ID }, () => `deleted policy ${printable(Name)}`);
}

async function contentOf({ name, description, rules, validDatacenter }: PolicyOptions): Promise<object> {
  return {
    ...(name !== undefined && { Name: name }),
    ...(description !== undefined && { Description: description }),
    ...(rules !== undefined && { Rules: await textFrom(rules) }),
    ...(validDatacenter && { Datacenters: validDatacenter }),
  };
}

function shown({ Name, ID, Description, Datacenters = [], Rules = "" }: Policy): string {
  const datacenters = Datacenters.join(", ") || "all";
  const head = fieldLines({ name: Name, ID, description: Description, datacenters });
  return `${head}\n\n${Rules.trimEnd() || "no rules"}`;
}
