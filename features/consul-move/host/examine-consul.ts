/** Reads the Consul agent of this host for `--beside-consul`, and saves what a later start needs without it. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { dirname, join, resolve } from "node:path";
import * as z from "zod";
import { FabricError, isFabricError } from "../../../base/errors/index.ts";
import { readValue } from "../../../base/files/index.ts";
import { read } from "../consul-api.ts";
import { consulMoveLimits } from "../limits.ts";
import { type Loss, loss } from "../messages.ts";
import { refusal } from "../refusals.ts";
import { readAgentToken } from "./agent-token.ts";
import { type ConsulSettings, readSettings } from "./consul-settings.ts";
import { readDefaultToken } from "./default-token.ts";
import type { HostFacts } from "./follow-settings.ts";
import { LocalConsul } from "./local-consul.ts";
import { type ConsulAccess, MoveFiles } from "./move-files.ts";
import { isRedirected, orUndefined } from "./places.ts";
import { settingLosses } from "./setting-losses.ts";

/** The folders of Consul's packages, of the usual roles of Ansible and Puppet, and of its image. */
const configDirs = [
  "/etc/consul.d",
  "/etc/consul/conf.d",
  "/etc/consul/consul.d",
  "/consul/config",
  "/etc/consul",
];
const keyBytesMax = 64 * 1024;

export interface ExaminedConsul {
  readonly settings: ConsulSettings;
  readonly facts: HostFacts;
  /** The token of the move reads Consul's ACLs, which only a server needs. */
  readonly readsAcls?: boolean;
  /** @throws FILES_WRITE_FAILED */
  save(): void;
}

/**
 * A redirected host keeps its settings, because its clients depend on them, and takes only a new token. Any other host reads
 * them again, unless Consul does not answer.
 * @param address of `--beside-consul`; undefined for that of the earlier start, or else for Consul's default
 * @throws MOVE_CONSUL_UNREACHABLE, MOVE_REQUEST_REFUSED, MOVE_SETTING_REFUSED, FILES_READ_FAILED
 */
export async function examineConsul(dataDir: string, address: string | undefined): Promise<ExaminedConsul> {
  const files = new MoveFiles(dataDir);
  assertNotAbandoned(files);
  const saved = files.settings();
  const { defaultToken: tokenPath, dnsToken: dnsTokenPath } = files.paths;
  const kept = (settings: ConsulSettings, save: () => void) => ({
    settings,
    facts: {
      ...factsOf(settings, tokenPath),
      dnsTokenFile: existsSync(dnsTokenPath) ? dnsTokenPath : undefined,
    },
    save,
  });
  const access = accessOf(address, files.access());
  const saveAccess = () => files.write("access", access);
  if (saved && isRedirected(dataDir)) return kept(saved, saveAccess);
  const consul = new LocalConsul(access, consulMoveLimits.localTimeoutMs);
  try {
    const settings = await readSettings(consul);
    const token = settings.acl === "off" ? undefined : await readDefaultToken(consul);
    const facts = factsOf(settings, tokenPath);
    const { dnsTokenIn } = settings;
    const dnsToken =
      dnsTokenIn &&
      orUndefined(() =>
        readAgentToken("dns", facts.configDir, dnsTokenIn === "data" ? settings.dataDir : undefined),
      );
    return {
      settings,
      facts: { ...facts, dnsTokenFile: dnsToken && dnsTokenPath },
      readsAcls:
        token !== undefined && (await consul.request("GET", "/v1/acl/policies?stale")).status === 200,
      save() {
        saveAccess();
        if (token) files.write("defaultToken", token);
        // The configuration may still name that file after Consul has returned to its default token.
        if (token && (dnsToken || existsSync(dnsTokenPath))) files.write("dnsToken", dnsToken ?? token);
        files.write("settings", settings);
      },
    };
  } catch (error) {
    if (saved && isFabricError(error)) return kept(saved, saveAccess);
    throw error;
  } finally {
    consul.close();
  }
}

/** Returns the settings that Heddle neither follows nor refuses. @throws MOVE_CONSUL_UNREACHABLE, MOVE_REQUEST_REFUSED */
export async function readLosses(
  consul: LocalConsul,
  { acl, dataDir }: ConsulSettings,
  configDir: string,
): Promise<Loss[]> {
  const { DebugConfig } = await read(consul, "/v1/agent/self", z.object({ DebugConfig: z.looseObject({}) }));
  const has = (kind: "agent_recovery" | "agent_master") =>
    orUndefined(() => readAgentToken(kind, configDir, dataDir));
  const hasRecoveryToken = acl !== "off" && (has("agent_recovery") || has("agent_master"));
  const ofToken = loss(
    "recovery-token",
    "Heddle refuses the agent's recovery token; use root's socket instead",
  );
  return [...settingLosses(DebugConfig), ...(hasRecoveryToken ? [ofToken] : [])];
}

/** Only a purge leaves a later stage without the token. Consul has had the clients since. @throws MOVE_REFUSED */
function assertNotAbandoned(files: MoveFiles): void {
  const { stage } = files.progress();
  if (stage === "beside" || existsSync(files.paths.access) || existsSync(files.paths.redirect)) return;
  throw refusal(
    "start beside Consul: a purge has given this host back to Consul after the switch",
    `to rejoin the switched site, delete ${files.paths.progress}; if all hosts are back on Consul, delete Heddle's data directory on each, and begin again`,
  );
}

/** The variables are those of Consul's own commands. */
function accessOf(address: string | undefined, saved: ConsulAccess | undefined): ConsulAccess {
  const { CONSUL_HTTP_TOKEN, CONSUL_HTTP_TOKEN_FILE, CONSUL_CLIENT_CERT, CONSUL_CLIENT_KEY } = process.env;
  const ofFile = CONSUL_HTTP_TOKEN_FILE && readValue("CONSUL_HTTP_TOKEN_FILE", CONSUL_HTTP_TOKEN_FILE);
  const token = CONSUL_HTTP_TOKEN?.trim() || ofFile || saved?.token || "";
  if (!/^[\x21-\x7e]*$/.test(token))
    throw new FabricError("CLI_USAGE", "read CONSUL_HTTP_TOKEN: the token has invalid characters");
  return {
    url: localUrl(address ?? saved?.url ?? addressOfVariables()),
    token,
    clientCert: CONSUL_CLIENT_CERT ? resolve(CONSUL_CLIENT_CERT) : saved?.clientCert,
    clientKey: CONSUL_CLIENT_KEY ? resolve(CONSUL_CLIENT_KEY) : saved?.clientKey,
  };
}

function addressOfVariables(): string {
  const { CONSUL_HTTP_ADDR: address, CONSUL_HTTP_SSL: ssl = "" } = process.env;
  if (!address) return "127.0.0.1:8500";
  return /^(?:1|t|true)$/i.test(ssl) && !address.includes("://") ? `https://${address}` : address;
}

/** Another machine must not get the token, and its settings are not those of this host. @throws MOVE_SETTING_REFUSED */
function localUrl(address: string): string {
  const url = URL.parse(address.includes("://") ? address : `http://${address}`);
  if (url?.hostname === "localhost" || url?.hostname === "0.0.0.0") url.hostname = "127.0.0.1";
  const own = Object.values(networkInterfaces()).flatMap((each = []) => each.map((one) => one.address));
  const isOwn = url && (/^127(?:\.\d+){3}$/.test(url.hostname) || own.includes(url.hostname));
  if (isOwn && /^https?:$/.test(url.protocol)) return url.origin;
  throw new FabricError(
    "MOVE_SETTING_REFUSED",
    `start beside Consul at ${JSON.stringify(address)}: that is no IPv4 address of this host`,
    { fix: "name this host's agent, as in --beside-consul 127.0.0.1:8500" },
  );
}

function factsOf({ dataDir, tls }: ConsulSettings, defaultTokenFile: string): HostFacts {
  return {
    hasIpv6: existsSync("/proc/net/if_inet6"),
    // Consul itself creates this file.
    consulUid: orUndefined(() => statSync(join(dataDir, "serf/local.snapshot")).uid),
    configDir: configDirs.find((path) => existsSync(path)),
    keyFile: orUndefined(() => keyBeside(tls.cert)),
    defaultTokenFile,
  };
}

function keyBeside(certFile: string): string | undefined {
  const certificate = new X509Certificate(readFileSync(certFile));
  const folder = dirname(certFile);
  const isKey = (path: string) => {
    const stats = statSync(path);
    const isSmall = stats.isFile() && stats.size < keyBytesMax;
    return isSmall && certificate.checkPrivateKey(createPrivateKey(readFileSync(path)));
  };
  return readdirSync(folder)
    .map((name) => join(folder, name))
    .find((path) => orUndefined(() => isKey(path)));
}
