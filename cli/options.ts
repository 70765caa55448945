/** Options as commander returns them, by command family, and functions that parse their values. */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { type Cidr, type IpRange, isIp, parseCidr, parseIpRange } from "../base/addr/index.ts";
import { FabricError, isFabricError } from "../base/errors/index.ts";
import { oneValue, readValue } from "../base/files/index.ts";
import { parseQuantity } from "../base/text/index.ts";
import type { LogFormat, LogLevel, ServerOptions } from "../daemon/index.ts";
import { assertMeta, defaultAgentLimits } from "../registry/index.ts";
import type { EngineAccess } from "../store/index.ts";
import type { LimitSettings } from "./config/limit-settings.ts";
import type { TtlFlags } from "./dns-ttls.ts";
import { keyValues } from "./key-values.ts";
import type { KubernetesFlags } from "./kubernetes-options.ts";
import type { NamingFlags } from "./naming-schemes.ts";

export interface RemoteOptions {
  readonly runDir: string;
  readonly http?: string;
  readonly caFile?: string;
  readonly clientCert?: string;
  readonly clientKey?: string;
  readonly tlsServerName?: string;
  readonly stale?: boolean;
  readonly json?: boolean;
}

export interface ProcessFlags {
  readonly besideConsul?: string | true;
  /** Not an option: cli/beside-consul.ts sets it until the move is finished. */
  readonly isBesideConsul?: boolean;
  readonly runDir: string;
  readonly dataDir: string;
  readonly logLevel: LogLevel;
  readonly datacenter: string;
  readonly json?: boolean;
  /** Set by the configuration file only. */
  readonly limits?: LimitSettings;
}

export interface ListeningFlags extends ProcessFlags {
  readonly logFormat?: LogFormat;
  readonly http: string;
  readonly consulNamespace?: string;
  readonly dnsDomain?: readonly string[];
  readonly httpHost?: readonly string[];
  readonly https?: string;
  readonly httpsCert?: string;
  readonly httpsKey?: string;
  readonly httpsClientCa?: string;
  readonly insecure?: boolean;
}

export interface ServerFlags extends ListeningFlags, KubernetesFlags, NamingFlags {
  readonly acl?: string;
  readonly aclInitialTokenFile?: string;
  readonly defaultPool?: readonly string[];
  readonly podPool?: readonly string[];
  readonly podBackend?: string;
  readonly serviceRange?: readonly string[];
  readonly publicRange?: readonly string[];
  readonly store?: string;
  readonly storePrefix: string;
  readonly storeCa?: string;
  readonly storeCert?: string;
  readonly storeKey?: string;
  readonly storeUser?: string;
  readonly storeSecret?: string;
  readonly grpc: string;
  readonly grpcAdvertise?: string;
  readonly publicAddress?: string;
}

/** Flags of commands that open the store themselves. */
export type StoreFlags = Pick<
  ServerFlags,
  "dataDir" | "store" | "storePrefix" | "storeCa" | "storeCert" | "storeKey" | "storeUser" | "storeSecret"
>;

/** Returns the connection settings for the store. */
export function storeAccess(flags: Omit<StoreFlags, "dataDir" | "store">): EngineAccess {
  const { storePrefix, storeCa, storeCert, storeKey, storeUser, storeSecret } = flags;
  return {
    prefix: storePrefix,
    ...(storeCa !== undefined && { caFile: storeCa }),
    ...(storeCert !== undefined && { certFile: storeCert }),
    ...(storeKey !== undefined && { keyFile: storeKey }),
    ...(storeUser !== undefined && { user: storeUser }),
    ...(storeSecret !== undefined && { secretFile: storeSecret }),
  };
}

export interface WireguardFlags {
  readonly publicAddress?: string;
  readonly relay?: boolean;
  readonly wireguardPort?: string;
  readonly peerPort: string;
  readonly wireguardGo?: boolean;
  readonly wireguardKeyLifetime: string;
}

export interface AgentFlags extends ListeningFlags, KubernetesFlags, NamingFlags, TtlFlags, WireguardFlags {
  readonly aclTokenFile?: string;
  readonly aclDnsTokenFile?: string;
  readonly joinToken?: string;
  readonly node?: string;
  readonly nodeMeta?: readonly string[];
  readonly advertise?: string;
  readonly zone: string;
  readonly plainHttp?: readonly string[];
  readonly plainHttpAgentToken?: boolean;
  readonly dns: readonly [string, ...string[]];
  readonly upstream?: readonly string[];
  readonly forward?: readonly string[];
  readonly dnsTlsCert?: string;
  readonly dnsTlsKey?: string;
  readonly dnsTlsPort: string;
  readonly panicThreshold: string;
  readonly subset: string;
  readonly flapDamping?: boolean;
  readonly stubZones?: boolean;
  readonly vxlanPort: string;
  readonly fastPath?: boolean;
  readonly fastPathHarmless?: readonly string[];
  readonly enableScripts?: boolean;
  readonly enableLocalScripts?: boolean;
  readonly scriptUser?: string;
  readonly containerChecks?: "own" | "any";
  readonly servicesDir: string;
  /** False: no Docker Engine. */
  readonly docker: string | false;
  readonly dockerTags?: "traefik";
  readonly registratorVariables?: boolean;
  readonly dockerPluginDir?: string;
  readonly dockerGrace: string;
}

/** Returns "" without a token file. @throws FILES_READ_FAILED */
export function aclTokenOption(option: string, file: string | undefined): string {
  return file === undefined ? "" : readValue(option, file);
}

/** @throws CLI_USAGE */
export function nodeMetaOption({ nodeMeta }: Pick<AgentFlags, "nodeMeta">): Readonly<Record<string, string>> {
  const meta = keyValues("--node-meta", nodeMeta);
  try {
    assertMeta("read --node-meta", meta, defaultAgentLimits);
  } catch (cause) {
    throw isFabricError(cause) ? new FabricError("CLI_USAGE", cause.message, { cause }) : cause;
  }
  return meta;
}

/** @throws CLI_USAGE */
export function aclOption({
  acl,
  aclInitialTokenFile: file,
}: Pick<ServerFlags, "acl" | "aclInitialTokenFile">): {
  readonly acl?: "allow" | "deny" | "off";
  readonly aclInitialToken?: string | FabricError;
} {
  const option = "--acl-initial-token-file";
  if (acl === undefined && file === undefined) return {};
  if (acl === undefined) throw new FabricError("CLI_USAGE", `read ${option}: ACLs are off; add --acl deny`);
  if (acl === "off") return { acl };
  if (acl === "allow" || acl === "deny")
    return { acl, ...(file !== undefined && { aclInitialToken: readSpendable(option, file) }) };
  throw new FabricError("CLI_USAGE", `read --acl ${JSON.stringify(acl)}: expected allow, deny or off`);
}

/** @throws FILES_READ_FAILED */
export function joinTokenOption({ joinToken, dataDir, insecure }: AgentFlags): {
  readonly joinToken?: string;
} {
  const option = "--join-token";
  if (joinToken === undefined) return {};
  const token = joinToken.startsWith("@")
    ? readSpendable(option, joinToken.slice(1))
    : oneValue(option, joinToken);
  if (typeof token === "string") return { joinToken: token };
  if (insecure || existsSync(join(dataDir, "identity", "identity.json"))) return {};
  throw token;
}

/**
 * Reads a secret that is needed only once, so that operators delete its file. Returns the error for a missing file, which
 * the caller throws if the secret is still needed. @throws FILES_READ_FAILED for other failures
 */
function readSpendable(option: string, path: string): string | FabricError {
  try {
    return readValue(option, path);
  } catch (error) {
    if (isFabricError(error) && (error.cause as NodeJS.ErrnoException | undefined)?.code === "ENOENT")
      return error;
    throw error;
  }
}

/** @throws CLI_USAGE, ADDR_INVALID_CIDR */
export function defaultPoolOption({ defaultPool }: Pick<ServerFlags, "defaultPool">): {
  readonly defaultPool?: readonly Cidr[];
} {
  if (defaultPool === undefined) return {};
  if (!defaultPool.includes("none")) return { defaultPool: defaultPool.map(parseCidr) };
  if (defaultPool.length === 1) return { defaultPool: [] };
  throw new FabricError("CLI_USAGE", "read --default-pool: give address ranges or none, not both");
}

/** @throws CLI_USAGE, ADDR_INVALID_CIDR */
export function podNetworkOption({
  podPool,
  podBackend: backend,
}: Pick<ServerFlags, "podPool" | "podBackend">): Pick<ServerOptions, "podNetwork"> {
  if (podPool) return { podNetwork: { pools: podPool.map(parseCidr), ...(backend && { backend }) } };
  if (backend === undefined) return {};
  throw new FabricError("CLI_USAGE", "read --pod-backend: the network has no pool; add --pod-pool CIDR");
}

/** @throws ADDR_INVALID_CIDR */
export function serviceRangeOption({ serviceRange }: Pick<ServerFlags, "serviceRange">): {
  readonly serviceRanges?: readonly Cidr[];
} {
  return serviceRange === undefined ? {} : { serviceRanges: serviceRange.map(parseCidr) };
}

/** @throws CLI_USAGE, ADDR_INVALID_IP, ADDR_INVALID_CIDR */
export function publicRangeOption({ publicRange }: Pick<ServerFlags, "publicRange">): {
  readonly publicRanges?: readonly IpRange[];
} {
  if (publicRange === undefined) return {};
  if (!publicRange.includes("none")) return { publicRanges: publicRange.map(parseIpRange) };
  if (publicRange.length === 1) return { publicRanges: [] };
  throw new FabricError("CLI_USAGE", "read --public-range: give address ranges or none, not both");
}

/** Parses a whole number within bounds. @throws CLI_USAGE */
export function wholeNumber(option: string, text: string, min: number, max: number): number {
  const value = Number(text);
  if (/^\d+$/.test(text) && value >= min && value <= max) return value;
  throw new FabricError(
    "CLI_USAGE",
    `read ${option} ${JSON.stringify(text)}: expected a whole number from ${min} to ${max}`,
  );
}

/** Parses a share from 0 to 1. @throws CLI_USAGE */
export function share(option: string, text: string): number {
  const value = Number(text);
  if (/^\d*\.?\d+$/.test(text) && value <= 1) return value;
  throw new FabricError("CLI_USAGE", `read ${option} ${JSON.stringify(text)}: expected a number from 0 to 1`);
}

/** Parses a duration such as 90s, 1h30m or 14d. Returns milliseconds. @throws CLI_USAGE */
export function duration(option: string, text: string): number {
  // `6M` may mean months.
  const ms = text.includes("M") ? undefined : parseQuantity(text, "duration");
  if (ms !== undefined && ms > 0) return ms;
  throw new FabricError(
    "CLI_USAGE",
    `read ${option} ${JSON.stringify(text)}: expected a duration, for example 90s or 24h`,
  );
}

/** Returns the value of an option that accepts text or `@FILE`. @throws FILES_READ_FAILED */
export function valueOrFile(option: string, text: string): string {
  return text.startsWith("@") ? readValue(option, text.slice(1)) : oneValue(option, text);
}

const controlPort = 8502;

/** Parses the address of a server: `HOST:PORT`, `HOST` or `unix:PATH`; the host may be a name. @throws CLI_USAGE */
export function serverAddress(text: string): string {
  if (text.startsWith("unix:/")) return text;
  const address = withPort(text, controlPort);
  if (address) return address;
  throw new FabricError(
    "CLI_USAGE",
    `read --server ${JSON.stringify(text)}: expected HOST, HOST:PORT or unix:PATH, for example 192.0.2.10:${controlPort}`,
  );
}

/** Without a port, the address gets that of `--grpc`. @throws CLI_USAGE */
export function grpcAdvertiseOption(
  { grpcAdvertise: text }: Pick<ServerFlags, "grpcAdvertise">,
  listenPort: number,
): { readonly grpcAdvertise?: string } {
  if (text === undefined) return {};
  const address = withPort(text.toLowerCase(), listenPort);
  const host = address?.replace(/:\d+$/, "") ?? "";
  const isName = /[a-z]/.test(host) && !host.startsWith("[") && host.length <= 253;
  const ip = host.replace(/^\[|\]$/g, "");
  if (address && (isName || (isIp(ip) && !/^[0:.]+$/.test(ip)))) return { grpcAdvertise: address };
  throw new FabricError(
    "CLI_USAGE",
    `read --grpc-advertise ${JSON.stringify(text)}: expected the HOST or HOST:PORT at which agents reach this server, for example 192.0.2.10:${controlPort}`,
  );
}

/** Returns `HOST:PORT`, or undefined if the text is neither that nor a host. */
function withPort(text: string, defaultPort: number): string | undefined {
  const match = /^(\[[0-9a-f:.]+\]|[a-z0-9]([a-z0-9.-]*[a-z0-9])?)(?::(\d{1,5}))?$/i.exec(text);
  const port = Number(match?.[3] ?? defaultPort);
  return match && port >= 1 && port <= 65_535 ? `${match[1]}:${port}` : undefined;
}
