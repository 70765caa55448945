/**
 * Selects the API for a command: `--http`, else the address in Consul's environment variables, else the socket of the local
 * agent, else that of the local server. The variables of Consul's command line have the same meaning here, but a command
 * refuses an address from them if Consul itself answers there.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import {
  type ApiAddress,
  ApiClient,
  type ApiClientOptions,
  type ClientTls,
  parseApiAddress,
} from "../api/index.ts";
import { FabricError } from "../base/errors/index.ts";
import { oneValue, readPem, readValue } from "../base/files/index.ts";
import { apiSockets } from "../daemon/index.ts";
import type { RemoteOptions } from "./options.ts";

/** Connects to the socket of `heddle server`, else of `heddle up`. For requests that only a server accepts, and only there. */
export function connectServer(options: RemoteOptions & Pick<ApiClientOptions, "timeoutMs">): ApiClient {
  const { http, runDir } = options;
  if (http !== undefined) return client(parseApiAddress(http), options);
  const server = join(runDir, apiSockets.server);
  return client(
    { kind: "unix", path: existsSync(server) ? server : join(runDir, apiSockets.agent) },
    options,
  );
}

export function connect(options: RemoteOptions & Pick<ApiClientOptions, "timeoutMs">): ApiClient {
  const { http, runDir } = options;
  if (http !== undefined) return client(parseApiAddress(http), options);
  const inherited = consulAddress();
  if (inherited !== undefined)
    return client(parseApiAddress(inherited), options, { addressVariable: "CONSUL_HTTP_ADDR" });
  const server = join(runDir, apiSockets.server);
  const agent = join(runDir, apiSockets.agent);
  return client({ kind: "unix", path: !existsSync(agent) && existsSync(server) ? server : agent }, options);
}

/** Connects to the socket of this host's agent, whatever Consul's variables say. For commands that change this host. */
export function connectAgent(runDir: string): ApiClient {
  return client({ kind: "unix", path: join(runDir, apiSockets.agent) }, { runDir });
}

/** Returns true if `connect` chooses a socket in the run directory. */
export function isLocal({ http }: RemoteOptions): boolean {
  return (http ?? consulAddress()) === undefined;
}

function client(
  address: ApiAddress,
  options: RemoteOptions & Pick<ApiClientOptions, "timeoutMs">,
  origin: Pick<ApiClientOptions, "addressVariable"> = {},
): ApiClient {
  return new ApiClient(address, {
    ...origin,
    // Otherwise missing rights would look like missing data, and an incomplete export would pass for a backup.
    onFiltered: () =>
      noteOnce("entries that the token may not read are left out; set HEDDLE_TOKEN to one that may"),
    ...(options.timeoutMs !== undefined && { timeoutMs: options.timeoutMs }),
    stale: options.stale ?? false,
    scope: scopeQuery(process.env["CONSUL_NAMESPACE"], process.env["CONSUL_PARTITION"]),
    ...token(),
    ...(address.kind === "tls" && { tls: tls(options) }),
  });
}

/** Returns the query parameters for a namespace and a partition that are not Consul's defaults. */
export function scopeQuery(ns: unknown, partition: unknown): string {
  return Object.entries({ ns, partition })
    .flatMap(([name, value]) =>
      value && value !== "default" ? `${name}=${encodeURIComponent(String(value))}` : [],
    )
    .join("&");
}

/** A command may open several clients. */
const noted = new Set<string>();

function noteOnce(note: string): void {
  if (!noted.has(note)) process.stderr.write(`heddle: ${note}\n`);
  noted.add(note);
}

/** If `CONSUL_HTTP_ADDR` has no scheme, `CONSUL_HTTP_SSL` selects it. */
function consulAddress(): string | undefined {
  const address = process.env["CONSUL_HTTP_ADDR"];
  if (!address) return undefined;
  if (address.startsWith("unix://")) return `unix:${address.slice("unix://".length)}`;
  if (address.includes("://")) return address;
  return `${isTrue(process.env["CONSUL_HTTP_SSL"]) ? "https" : "http"}://${address}`;
}

/** Returns the ACL token of the user, also from Consul's variables. @throws CLI_USAGE */
function token(): Pick<ApiClientOptions, "token"> {
  for (const variable of ["HEDDLE_TOKEN", "CONSUL_HTTP_TOKEN"]) {
    const found = process.env[variable];
    if (found) return { token: secret(variable, oneValue(variable, found)) };
  }
  const variable = "CONSUL_HTTP_TOKEN_FILE";
  const file = process.env[variable];
  return file ? { token: secret(`${variable} ${file}`, readValue(variable, file)) } : {};
}

/** Refuses characters that an HTTP header cannot carry. @throws CLI_USAGE */
function secret(source: string, token: string): string {
  if (/^[\x21-\x7e]+$/.test(token)) return token;
  throw new FabricError(
    "CLI_USAGE",
    `read ${source}: the token has invalid characters; use letters, digits and ASCII punctuation`,
  );
}

/** @throws CLI_USAGE */
function tls({ caFile, clientCert, clientKey, tlsServerName }: RemoteOptions): ClientTls {
  if ((clientCert === undefined) !== (clientKey === undefined))
    throw new FabricError("CLI_USAGE", "read --client-cert and --client-key: give both or none");
  const verify = process.env["CONSUL_HTTP_SSL_VERIFY"];
  return {
    ...(caFile !== undefined && { authority: readPem("--ca-file", caFile, "certificate") }),
    ...(clientCert !== undefined && { cert: readPem("--client-cert", clientCert, "certificate") }),
    ...(clientKey !== undefined && { key: readPem("--client-key", clientKey, "key") }),
    ...(tlsServerName !== undefined && { serverName: tlsServerName }),
    verify: !verify || isTrue(verify),
  };
}

/** Accepts the same values as Go's strconv.ParseBool. @throws CLI_USAGE */
function isTrue(text = "false"): boolean {
  if (/^(?:1|t|true)$/i.test(text)) return true;
  if (/^(?:0|f|false|)$/i.test(text)) return false;
  throw new FabricError(
    "CLI_USAGE",
    `read ${JSON.stringify(text)} in Consul's environment variables: expected true or false`,
  );
}
