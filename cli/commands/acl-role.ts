/** `heddle acl role create | update | ls | show | rm`. */
import { printable } from "../../base/files/index.ts";
import { connect } from "../connection.ts";
import type { RemoteOptions } from "../options.ts";
import { print } from "../print.ts";
import { table } from "../table.ts";
import {
  fieldLines,
  findNamed,
  type GrantOptions,
  type Grants,
  grantsOf,
  type Named,
  rightsOf,
  warnOf,
} from "./acl-fields.ts";

type RoleOptions = GrantOptions & { readonly name?: string };
type Role = Named & Grants;

export async function create(options: RoleOptions): Promise<void> {
  const body = { Name: options.name, ...grantsOf(options) };
  printRole(options, warnOf(await connect(options).json<Role>("PUT", "/v1/acl/role", body)));
}

export async function update(name: string, options: RoleOptions): Promise<void> {
  const client = connect(options);
  const current = await findNamed(client, "role", name);
  const body = { ...current, Name: options.name ?? current.Name, ...grantsOf(options) };
  printRole(options, warnOf(await client.json<Role>("PUT", `/v1/acl/role/${current.ID}`, body)));
}

export async function list(options: RemoteOptions): Promise<void> {
  const roles = await connect(options).json<readonly Role[]>("GET", "/v1/acl/roles");
  const rows = roles.map((role) => [role.Name, role.ID, role.Description, rightsOf(role)]);
  print(options, roles, () => table(["NAME", "ID", "DESCRIPTION", "RIGHTS"], rows));
}

export async function show(name: string, options: RemoteOptions): Promise<void> {
  printRole(options, await findNamed(connect(options), "role", name));
}

export async function remove(name: string, options: RemoteOptions): Promise<void> {
  const client = connect(options);
  const { ID, Name } = await findNamed(client, "role", name);
  await client.send("DELETE", `/v1/acl/role/${ID}`);
  print(options, { removed: ID }, () => `deleted role ${printable(Name)}`);
}

function printRole(options: RemoteOptions, role: Role): void {
  const { Name: name, ID, Description: description } = role;
  print(options, role, () => fieldLines({ name, ID, description, rights: rightsOf(role) }));
}
