/**
 * The settings of a Consul agent that Heddle follows or refuses, read from `/v1/agent/self`. docs/reference/consul-move.md lists them.
 * `DebugConfig` is no stable interface, so a field that some release lacks has the value that this release behaves by.
 */
import * as z from "zod";
import { type ConsulApi, read } from "../consul-api.ts";

const texts = z.array(z.string()).default([]);
const text = z.string().default("");
const flag = z.boolean().default(false);
const tlsShape = z.object({
  CAFile: text,
  CertFile: text,
  VerifyIncoming: flag,
});

const selfShape = z.object({
  Meta: z.record(z.string(), z.string()).nullable(),
  DebugConfig: tlsShape.extend({
    Datacenter: z.string(),
    NodeName: z.string(),
    DataDir: z.string(),
    AdvertiseAddrLAN: z.string(),
    HTTPAddrs: z.array(z.string()),
    HTTPSAddrs: z.array(z.string()),
    DNSAddrs: z.array(z.string()),
    GRPCAddrs: texts,
    GRPCTLSAddrs: texts,
    ACLsEnabled: z.boolean(),
    ACLDefaultPolicy: text,
    ACLResolverSettings: z.object({ ACLDefaultPolicy: z.string() }).optional(),
    ACLEnableKeyListPolicy: z.boolean(),
    // A token always reads "hidden", so it shows only that the release has the setting.
    ACLTokens: z.object({ EnablePersistence: flag, ACLDNSToken: z.string().optional() }).optional(),
    AllowWriteHTTPFrom: z.array(z.unknown()),
    HTTPBlockEndpoints: z.array(z.string()),
    EnableLocalScriptChecks: z.boolean(),
    EnableRemoteScriptChecks: z.boolean(),
    TLS: z.object({ HTTPS: tlsShape }).optional(),
    VerifyIncomingHTTPS: flag,
    AutoEncryptTLS: flag,
    AutoConfig: z.object({ Enabled: z.boolean() }).optional(),
    DNSDomain: z.string(),
    DNSAltDomain: text,
    DNSRecursors: texts,
    DNSNodeTTL: z.string().default("0s"),
    DNSServiceTTL: z.record(z.string(), z.string()).default({}),
    VersionMetadata: text,
  }),
});
type Config = z.infer<typeof selfShape>["DebugConfig"];

export const settingsShape = z.object({
  datacenter: z.string(),
  node: z.string(),
  address: z.string(),
  meta: z.record(z.string(), z.string()),
  dataDir: z.string(),
  /** Each listener is `HOST:PORT`. */
  listeners: z.object({ http: texts, https: texts, dns: texts, grpc: texts }),
  acl: z.enum(["off", "allow", "deny"]),
  /** Where a token for DNS can be. Absent without ACLs, and before Consul 1.17. */
  dnsTokenIn: z.enum(["configuration", "data"]).optional(),
  domains: texts,
  recursors: texts,
  /** Go durations. Release 0.10.0 has saved none. */
  ttls: z.object({ node: z.string(), services: z.record(z.string(), z.string()) }).optional(),
  scripts: z.enum(["none", "files", "all"]),
  /** `cert` is "" if Consul has no file for it. */
  tls: z.object({ cert: z.string(), verifiesClients: z.boolean(), clientCa: z.string() }),
  /** Settings without a counterpart that restrict access, each with its fix. */
  refusals: texts,
});
export type ConsulSettings = z.infer<typeof settingsShape>;

/** @throws MOVE_CONSUL_UNREACHABLE, MOVE_REQUEST_REFUSED */
export async function readSettings(consul: ConsulApi): Promise<ConsulSettings> {
  const { Meta, DebugConfig: config } = await read(consul, "/v1/agent/self", selfShape);
  const policy = config.ACLResolverSettings?.ACLDefaultPolicy ?? config.ACLDefaultPolicy;
  const tls = config.TLS?.HTTPS ?? config;
  const isIssued = config.AutoEncryptTLS || config.AutoConfig?.Enabled;
  const scripts = config.EnableLocalScriptChecks ? "files" : "none";
  return {
    datacenter: config.Datacenter,
    node: config.NodeName,
    address: config.AdvertiseAddrLAN,
    meta: Object.fromEntries(Object.entries(Meta ?? {}).filter(([key]) => !key.startsWith("consul-"))),
    dataDir: config.DataDir,
    listeners: {
      http: addressesOf(config.HTTPAddrs),
      https: addressesOf(config.HTTPSAddrs),
      dns: addressesOf(config.DNSAddrs),
      grpc: addressesOf([...config.GRPCAddrs, ...config.GRPCTLSAddrs]),
    },
    acl: config.ACLsEnabled ? (policy === "allow" ? "allow" : "deny") : "off",
    ...(config.ACLsEnabled &&
      config.ACLTokens?.ACLDNSToken !== undefined && {
        dnsTokenIn: config.ACLTokens.EnablePersistence ? "data" : "configuration",
      }),
    domains: [config.DNSDomain, config.DNSAltDomain].flatMap(
      (domain) => domain.toLowerCase().replace(/\.$/, "") || [],
    ),
    recursors: config.DNSRecursors,
    ttls: { node: config.DNSNodeTTL, services: config.DNSServiceTTL },
    scripts: config.EnableRemoteScriptChecks ? "all" : scripts,
    tls: {
      cert: isIssued ? "" : tls.CertFile,
      verifiesClients: tls.VerifyIncoming || config.VerifyIncomingHTTPS,
      clientCa: tls.CAFile,
    },
    refusals: refusalsOf(config),
  };
}

function addressesOf(urls: readonly string[]): string[] {
  return [...new Set(urls.flatMap((url) => /^(?:tcp|udp):\/\/(.*)$/.exec(url)?.[1] ?? []))];
}

function refusalsOf(config: Config): string[] {
  const restricts = (name: string) => `${name} restricts access, and Heddle has no such setting`;
  const hasListPolicy = config.ACLsEnabled && config.ACLEnableKeyListPolicy;
  return [
    hasListPolicy &&
      `${restricts("acl.enable_key_list_policy")}; turn it off in Consul, if readers may list their keys`,
    config.AllowWriteHTTPFrom.length > 0 &&
      `${restricts("http_config.allow_write_http_from")}; replace it by ACLs in Consul`,
    config.HTTPBlockEndpoints.length > 0 &&
      `${restricts("http_config.block_endpoints")}; replace it by ACLs in Consul`,
    [...config.HTTPAddrs, ...config.HTTPSAddrs].some((url) => url.startsWith("unix:")) &&
      "addresses.http has a Unix socket, whose clients cannot be redirected; move them to TCP, and remove the socket",
    config.DataDir === "" &&
      "data_dir is not set, as with -dev, so the definitions of checks cannot be read; give Consul a data directory",
    config.VersionMetadata.includes("ent") &&
      "Consul Enterprise has namespaces and partitions, which Heddle lacks; move to Consul's community edition first",
  ].filter((sentence) => sentence !== false);
}
