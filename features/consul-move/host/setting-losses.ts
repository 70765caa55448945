/**
 * Finds the settings of a Consul agent that end with the move. Only the good cases are listed: any other field of `DebugConfig`
 * that is not empty is a loss under its own name, also one of a release that Heddle does not know. Pure.
 */
import type { Json } from "../consul-api.ts";
import { type Loss, loss } from "../messages.ts";

/** Each of their fields is a setting. */
const groups = /^(?:TLS|TLS\.HTTPS|Telemetry|Cloud|ACLTokens|ACLResolverSettings)$/;

/** A pattern matches the end of a field's path. */
const harmless = new RegExp(
  `(?:^|\\.)(?:${[
    // follow-settings.ts follows or refuses these, and the agent copies the definitions.
    "Datacenter Node(Name|Meta) DataDir AdvertiseAddrLAN ClientAddrs (HTTPS?|DNS)(Addrs|Port) UnixSocket.* Services Checks",
    "ACL(sEnabled|DefaultPolicy|EnableKeyListPolicy) AllowWriteHTTPFrom HTTPBlockEndpoints Enable(Local|Remote)ScriptChecks",
    "Domain DNS(Domain|AltDomain|NodeTTL|ServiceTTL) CA(File|Path) CertFile VerifyIncoming.* (ACLEnableToken|Enable)Persistence",
    // Heddle has its own web page, current reads, truncation, and a fair share of connections. Each sink of metrics is a loss.
    "EnableUI UI.* MetricsPrefix FilterDefault (Allowed|Blocked)Prefixes DisableHostname RetryFailedConfiguration",
    "ACL(Policy|Role|Token|Disabled)TTL (DNS|HTTP)UseCache DNSCacheMaxAge Cache DiscoveryMaxStale UseStreamingBackend",
    "DNSEnableTruncate HTTPMaxConnsPerClient",
    // Heddle takes the names of keys that Consul validates.
    "DisableKVKeyValidation",
    // The same setting also stands outside of its group.
    "TLS\\.EnableAgentTLSForChecks",
    // site-losses.ts reports the mesh and other datacenters if they are in use.
    "Connect.* Expose.* .*XDS.* GRPC.* LocalProxy.* ConfigEntryBootstrap EnableCentralServiceConfig Peering.* Primary.*",
    "ACL(Datacenter|TokenReplication)",
    // These concern only Consul's agents among themselves, and its process.
    "(Gossip|Serf|Raft|Autopilot|Consul|Bootstrap|RetryJoin|StartJoin|Reconnect|Segment|Server|SyncCoordinate|Encrypt|Log).*",
    "(Auto(Config|Encrypt|TLS)|Version|Enterprise|Leave|RPC(?!RateLimit)).* InternalRPC Verify(Outgoing|ServerHostname)",
    "SpecifiedTLSStanza UseAutoCert StaticRuntimeConfig BindAddr NodeID Revision BuildDate PidFile EnableSyslog SyslogFacility",
    "AEInterval Check(Reap|Update)Interval AdvertiseReconnectTimeout RejoinAfterLeave SkipLeaveOnInt RequestLimits(Read|Write)Rate",
    "Disable(AnonymousSignature|Coordinates|HostNodeID|KeyringFile|UpdateCheck) AutoReloadConfigCoalesceInterval",
  ]
    .join(" ")
    .replaceAll(" ", "|")})$`,
);

type IsKept = (value: unknown, config: Json) => boolean;
const oneOf =
  (...values: readonly unknown[]): IsKept =>
  (value) =>
    values.some((each) => JSON.stringify(each) === JSON.stringify(value));
const withoutHttps: IsKept = (value, { HTTPSAddrs }) =>
  isEmpty(HTTPSAddrs) || isEmpty(value) || /1_?2$/.test(String(value));

/** The settings that Heddle keeps with a value that is not empty, which is mostly their default. */
const kept: Readonly<Record<string, IsKept>> = {
  ACLDownPolicy: oneOf("extend-cache", "async-cache"),
  ACLEnforceVersion8: oneOf(true),
  AdvertiseAddrWAN: (value, config) => value === config["AdvertiseAddrLAN"],
  CheckDeregisterIntervalMin: oneOf("1m0s"),
  CheckOutputMaxSize: oneOf(4096),
  CipherSuites: withoutHttps,
  DefaultQueryTime: oneOf("5m0s"),
  DisableRemoteExec: oneOf(true),
  DNSAllowStale: oneOf(true),
  DNSMaxStale: oneOf("87600h0m0s"),
  DNSNodeMetaTXT: oneOf(true),
  DNSRecursors: (value, { DNSAddrs }) => isEmpty(value) || !/\/\/(?!127\.|\[::1\])/.test(String(DNSAddrs)),
  DNSRecursorStrategy: oneOf("sequential"),
  DNSRecursorTimeout: oneOf("2s"),
  DNSSOA: oneOf({ Expire: 86_400, Minttl: 0, Refresh: 3600, Retry: 600 }),
  DNSUDPAnswerLimit: oneOf(3),
  HTTPMaxRequestBodySize: oneOf(524_288),
  HTTPSHandshakeTimeout: oneOf("5s"),
  KVMaxValueSize: oneOf(524_288),
  MaxQueryTime: oneOf("10m0s"),
  PrometheusOpts: (value) => isEmpty(Object(value).Expiration),
  RPCRateLimit: oneOf(-1, Number.MAX_VALUE),
  SessionTTLMin: oneOf("0s", "10s"),
  TaggedAddresses: (value, config) =>
    Object.values(value ?? {}).every(
      (each) => each === config["AdvertiseAddrLAN"] || each === config["AdvertiseAddrWAN"],
    ),
  TLSCipherSuites: withoutHttps,
  TLSMinVersion: withoutHttps,
  TxnMaxReqLen: oneOf(524_288),
};

const otherMetrics = "most of Heddle's metrics have other names, so change your alerts";
const effects: Readonly<Record<string, string>> = {
  DNSOnlyPassing: "DNS also returns instances with a warning",
  DNSRecursors: "other machines get no outside names",
  KVMaxValueSize: "first set limits.kv-value-size",
  PrometheusOpts: otherMetrics,
  PrometheusRetentionTime: otherMetrics,
  TxnMaxReqLen: "first set limits.txn-size",
  Watches: "run each handler with `consul watch`",
};

/** @param group the path of `fields` in the configuration */
export function settingLosses(config: Json, fields = config, group = ""): Loss[] {
  return Object.entries(fields).flatMap(([field, value]) => {
    const name = group + field;
    if (groups.test(name)) return settingLosses(config, Object(value), `${name}.`);
    if (harmless.test(name) || (kept[field] ?? isEmpty)(value, config)) return [];
    // A list or a mapping could hold a secret.
    const shown = typeof value === "object" ? "" : ` = ${value}`;
    const effect = effects[field] ? `; ${effects[field]}` : "";
    return loss(name, `Heddle does not follow Consul's setting ${name}${shown}${effect}`);
  });
}

/** Consul shows every secret as "hidden", whether it is set or not. */
function isEmpty(value: unknown): boolean {
  if (typeof value === "object" && value !== null) return Object.values(value).every(isEmpty);
  return !value || value === "0s" || value === "hidden";
}
