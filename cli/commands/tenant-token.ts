/** `heddle tenant token create | ls | rm`. */
import { FabricError } from "../../base/errors/index.ts";
import { printableLines } from "../../base/files/index.ts";
import { count } from "../../base/text/index.ts";
import type { NewTenantToken, TenantToken } from "../../features/index.ts";
import { type ConfirmFlags, confirm } from "../confirm.ts";
import { connect } from "../connection.ts";
import { duration, type RemoteOptions } from "../options.ts";
import { print } from "../print.ts";
import { table } from "../table.ts";
import { revocationPreview } from "../token-descendants.ts";

const path = "/v1/heddle/tenant-tokens";

interface TenantOptions extends RemoteOptions {
  readonly tenant?: string;
}

interface CreateOptions extends TenantOptions {
  readonly readOnly?: boolean;
  readonly ttl?: string;
  readonly description?: string;
}

export async function create(options: CreateOptions): Promise<void> {
  const { tenant, readOnly, ttl, description } = options;
  const ttlMs = ttl === undefined ? undefined : duration("--ttl", ttl);
  const token = await connect(options).json<NewTenantToken>("POST", path, {
    tenant,
    readOnly,
    ttlMs,
    description,
  });
  const { createdAtMs, expiresAtMs } = token;
  // The server reads its clock twice, so the lifetime can be a moment shorter than the TTL.
  if (ttlMs !== undefined && expiresAtMs !== undefined && expiresAtMs - createdAtMs < ttlMs - 1000)
    process.stderr.write(`heddle: the token expires with its creator, at ${expiryOf(token)}\n`);
  // The secret stands alone on standard output, so that `> FILE` saves a usable file.
  print(options, token, () => token.secret);
  if (options.json) return;
  const lifetime = expiresAtMs === undefined ? "does not expire" : `expires at ${expiryOf(token)}`;
  const creator =
    token.creator === undefined ? "" : `\nRevoking its creator ${token.creator} revokes it too.`;
  const advice = `This ${accessOf(token)} token of tenant ${token.tenant} ${lifetime}. Set HEDDLE_TOKEN or CONSUL_HTTP_TOKEN to it.
To revoke it: heddle tenant token rm ${token.id}${creator}`;
  process.stderr.write(`\n${printableLines(advice)}\n`);
}

export async function list(options: TenantOptions): Promise<void> {
  const query = options.tenant === undefined ? "" : `?tenant=${encodeURIComponent(options.tenant)}`;
  const tokens = await connect(options).json<readonly TenantToken[]>("GET", path + query);
  print(options, tokens, () =>
    table(
      ["ID", "TENANT", "ACCESS", "EXPIRES", "CREATOR", "DESCRIPTION"],
      tokens.map((token) => [
        token.id,
        token.tenant,
        accessOf(token),
        expiryOf(token),
        token.creator ?? token.origin,
        `${token.description}${token.current ? " (this token)" : ""}`.trim(),
      ]),
    ),
  );
}

export async function remove(id: string, options: RemoteOptions & ConfirmFlags): Promise<void> {
  const client = connect(options);
  const tokens = await client.json<readonly TenantToken[]>("GET", path);
  // The text does not repeat the ID, because the user may have given a secret in its place.
  if (!tokens.some((token) => token.id === id))
    throw new FabricError(
      "TENANT_TOKEN_NOT_FOUND",
      "revoke a token: no token has this ID; see `heddle tenant token ls`",
    );
  if (!(await confirm(options, revocationPreview(id, tokens)))) return;
  const target = `${path}/${encodeURIComponent(id)}`;
  const revoked = await client.json<readonly TenantToken[]>("DELETE", target);
  const created = revoked.length > 1 ? `, and ${count(revoked.length - 1, "token")} created with it` : "";
  print(options, revoked, () => `revoked token ${id}${created}`);
}

function accessOf({ readOnly, restricted }: TenantToken): string {
  return readOnly ? "read-only" : restricted ? "restricted" : "read-write";
}

function expiryOf({ expiresAtMs }: TenantToken): string {
  return expiresAtMs === undefined ? "never" : new Date(expiresAtMs).toISOString().replace(/\.\d+/, "");
}
