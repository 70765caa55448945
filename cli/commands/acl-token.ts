/** `heddle acl bootstrap`, `heddle acl token create | update | ls | show | rm`. */
import type { ApiClient } from "../../api/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { oneValue, printable } from "../../base/files/index.ts";
import { type ConfirmFlags, confirm } from "../confirm.ts";
import { connect } from "../connection.ts";
import { duration, type RemoteOptions } from "../options.ts";
import { print } from "../print.ts";
import { textFrom } from "../standard-input.ts";
import { table } from "../table.ts";
import { revocationPreview } from "../token-descendants.ts";
import { policyFor } from "./acl-clients.ts";
import {
  fieldLines,
  findNamed,
  type GrantOptions,
  type Grants,
  grantsOf,
  rightsOf,
  warnOf,
} from "./acl-fields.ts";

interface TokenOptions extends GrantOptions {
  readonly accessor?: string;
  readonly secret?: string;
  readonly local?: boolean;
  readonly ttl?: string;
  readonly for?: string;
}

type ListOptions = RemoteOptions &
  Partial<Record<"policy" | "role" | "serviceIdentity" | "authMethod", string>>;

interface Token extends Grants {
  readonly AccessorID: string;
  readonly SecretID: string;
  readonly ExpirationTime?: string;
  readonly AuthMethod?: string;
}

export async function bootstrap(secret: string | undefined, options: RemoteOptions): Promise<void> {
  const BootstrapSecret = secret === undefined ? undefined : oneValue("the secret", await textFrom(secret));
  const token = await connect(options).json<Token>("PUT", "/v1/acl/bootstrap", { BootstrapSecret });
  print(options, token, () => `${shown(token)}\n\nSet HEDDLE_TOKEN to the secret to use the token.`);
}

export async function create(options: TokenOptions): Promise<void> {
  const { accessor, secret, ttl, local = false } = options;
  const client = connect(options);
  const ofClient = options.for !== undefined && {
    description: options.description ?? options.for,
    policy: [...(options.policy || []), await policyFor(client, options.for)],
  };
  const token = await client.json<Token>("PUT", "/v1/acl/token", {
    AccessorID: accessor,
    SecretID: secret,
    Local: local,
    ...(ttl !== undefined && { ExpirationTTL: `${duration("--ttl", ttl)}ms` }),
    ...grantsOf({ ...options, ...ofClient }),
  });
  print(options, warnOf(token), () => (ofClient ? token.SecretID : shown(token)));
}

export async function update(accessor: string, options: TokenOptions): Promise<void> {
  const client = connect(options);
  const { SecretID: _, ...current } = await tokenOf(client, accessor);
  const path = `/v1/acl/token/${encodeURIComponent(accessor)}`;
  const token = await client.json<Token>("PUT", path, { ...current, ...grantsOf(options) });
  print(options, warnOf(token), () => shown(token));
}

export async function list(options: ListOptions): Promise<void> {
  const { policy, role, serviceIdentity, authMethod } = options;
  const client = connect(options);
  const filter = new URLSearchParams({
    ...(policy !== undefined && { policy: (await findNamed(client, "policy", policy)).ID }),
    ...(role !== undefined && { role: (await findNamed(client, "role", role)).ID }),
    ...(serviceIdentity !== undefined && { servicename: serviceIdentity }),
    ...(authMethod !== undefined && { authmethod: authMethod }),
  });
  const tokens = await client.json<readonly Token[]>("GET", `/v1/acl/tokens?${filter.toString()}`);
  print(options, tokens, () =>
    table(
      ["ACCESSOR", "DESCRIPTION", "RIGHTS", "EXPIRES"],
      tokens.map((token) => [
        token.AccessorID,
        token.Description,
        rightsOf(token),
        token.ExpirationTime ?? "",
      ]),
    ),
  );
}

export async function show(accessor: string | undefined, options: RemoteOptions): Promise<void> {
  const token = await tokenOf(connect(options), accessor ?? "self");
  print(options, token, () => shown(token));
}

export async function remove(accessor: string, options: RemoteOptions & ConfirmFlags): Promise<void> {
  const client = connect(options);
  const { AccessorID } = await tokenOf(client, accessor);
  const tokens = (await client.json<readonly Token[]>("GET", "/v1/acl/tokens")).map((each) => ({
    id: each.AccessorID,
    creator: each.HeddleCreator,
    description: each.Description,
  }));
  if (!(await confirm(options, revocationPreview(AccessorID, tokens)))) return;
  await client.send("DELETE", `/v1/acl/token/${encodeURIComponent(accessor)}`);
  print(options, { removed: accessor }, () => `deleted token ${printable(accessor)}`);
}

/** @throws CLI_NOT_FOUND */
async function tokenOf(client: ApiClient, accessor: string): Promise<Token> {
  if (accessor === "self") return client.json("GET", "/v1/acl/token/self");
  const tokens = await client.json<readonly Token[]>("GET", "/v1/acl/tokens");
  const found = tokens.find(({ AccessorID }) => AccessorID.toLowerCase() === accessor.toLowerCase());
  if (found) return found;
  throw new FabricError(
    "CLI_NOT_FOUND",
    `find token ${JSON.stringify(accessor)}: no such accessor ID; \`heddle acl token ls\` lists them`,
  );
}

function shown(token: Token): string {
  return fieldLines({
    accessor: token.AccessorID,
    secret: token.SecretID,
    description: token.Description,
    rights: rightsOf(token),
    expires: token.ExpirationTime,
    "auth method": token.AuthMethod,
  });
}
