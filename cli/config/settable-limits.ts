/**
 * The keys under `limits:` in the configuration file. A limit only refuses new work, so lowering one removes nothing.
 * Each maximum fits the fixed limits below it, such as the size of a gRPC message or of a value in the store.
 *
 * To add a key, add an entry here, pass its group of `ProcessLimits` to the part, and name the key in the part's error.
 */

import type { Unit } from "../../base/text/index.ts";
import type { ProcessLimits } from "../../daemon/index.ts";

/** `group.name` in `ProcessLimits`. */
export type LimitTarget = {
  [Group in keyof ProcessLimits]-?: `${Group}.${keyof NonNullable<ProcessLimits[Group]> & string}`;
}[keyof ProcessLimits];

export interface SettableLimit {
  readonly key: string;
  readonly unit: Unit;
  /** Equal to the default of each target. */
  readonly default: number;
  readonly min: number;
  readonly max: number;
  /** `up` has both roles. */
  readonly roles: readonly ("server" | "agent")[];
  readonly targets: readonly LimitTarget[];
  readonly meaning: string;
}

const kib = 1024;
const mib = 1024 * kib;

/** Maximum of `kv-value-size` by the engine in `--store`. A request to such an etcd has 1.5 MiB, and holds two versions of a key with a history. */
export const kvValueBytesByEngine: Readonly<Record<string, number>> = { etcd: 700 * kib, consul: 512 * kib };

export const settableLimits: readonly SettableLimit[] = [
  {
    key: "kv-value-size",
    unit: "size",
    default: 512 * kib,
    min: kib,
    max: 1000 * kib,
    roles: ["server"],
    targets: ["registry.kvValueBytesMax", "api.kvValueBytesMax"],
    meaning:
      "Value of a key; larger ones return 413. At most 700KiB with an etcd of your own, and the default with Consul.",
  },
  {
    key: "txn-size",
    unit: "size",
    default: 512 * kib,
    min: 512 * kib,
    max: 4 * mib,
    roles: ["server", "agent"],
    targets: ["api.txnBytesMax"],
    meaning: "Body of a transaction; larger ones return 413. Also raises http-body-size.",
  },
  {
    key: "http-body-size",
    unit: "size",
    default: mib,
    min: mib,
    max: 4 * mib,
    roles: ["server", "agent"],
    targets: ["http.bodyBytesMax"],
    meaning: "Body of a request; larger ones return 413.",
  },
  {
    key: "http-connections",
    unit: "count",
    default: 20_000,
    min: 16,
    max: 1_000_000,
    roles: ["server", "agent"],
    targets: ["http.connectionsMax"],
    meaning: "Connections per HTTP listener; further ones are closed.",
  },
  {
    key: "http-idle-timeout",
    unit: "duration",
    default: 420_000,
    min: 1000,
    max: 3_600_000,
    roles: ["server", "agent"],
    targets: ["http.keepAliveMs"],
    meaning: "Idle time after which an HTTP connection closes.",
  },
  {
    key: "blocking-queries",
    unit: "count",
    default: 100_000,
    min: 1,
    max: 1_000_000,
    roles: ["server"],
    targets: ["registry.waitersMax"],
    meaning: "Waiting blocking queries per server.",
  },
  {
    key: "event-streams",
    unit: "count",
    default: 4096,
    min: 1,
    max: 100_000,
    roles: ["server"],
    targets: ["api.streamsMax"],
    meaning: "Event streams per server.",
  },
  {
    key: "sessions",
    unit: "count",
    default: 50_000,
    min: 1,
    max: 200_000,
    roles: ["server"],
    targets: ["registry.sessionsMax"],
    meaning: "Sessions, as used for locks.",
  },
  {
    key: "networks",
    unit: "count",
    default: 1024,
    min: 1,
    max: 4096,
    roles: ["server"],
    targets: ["ipam.networksMax"],
    meaning: "Networks of the fabric.",
  },
  {
    key: "agents",
    unit: "count",
    default: 20_000,
    min: 1,
    max: 50_000,
    roles: ["server"],
    targets: ["controlServer.sessionsMax"],
    meaning: "Agents per server; further ones try another server.",
  },
  {
    key: "server-views",
    unit: "count",
    default: 100_000,
    min: 1000,
    max: 1_000_000,
    roles: ["server"],
    targets: ["controlServer.viewsOpenMax"],
    meaning: "Views, such as the instances of one service, that a server keeps current for its agents.",
  },
  {
    key: "agent-views",
    unit: "count",
    default: 10_000,
    min: 10_000,
    max: 100_000,
    roles: ["server", "agent"],
    targets: ["controlClient.viewsMax", "controlServer.viewsPerAgentMax"],
    meaning: "Views that one agent follows. Set it on the servers too.",
  },
  {
    key: "skydns-keys",
    unit: "count",
    default: 1024,
    min: 1,
    max: 16_384,
    roles: ["server"],
    targets: ["controlServer.viewKeysMax"],
    meaning: "Keys below one SkyDNS name; with more, the query returns SERVFAIL.",
  },
  {
    key: "services",
    unit: "count",
    default: 4096,
    min: 1,
    max: 16_384,
    roles: ["agent"],
    targets: ["registrations.servicesMax"],
    meaning: "Services per node.",
  },
  {
    key: "checks",
    unit: "count",
    default: 4096,
    min: 1,
    max: 16_384,
    roles: ["agent"],
    targets: ["registrations.checksMax"],
    meaning: "Checks per node.",
  },
  {
    key: "endpoints",
    unit: "count",
    default: 8192,
    min: 1,
    max: 65_536,
    roles: ["agent"],
    targets: ["endpoints.endpointsMax"],
    meaning: "Container interfaces per node.",
  },
  {
    key: "dns-udp-size",
    unit: "size",
    default: 1232,
    min: 512,
    max: 4 * kib,
    roles: ["agent"],
    targets: ["dns.udpBytesMax"],
    meaning:
      "UDP reply with EDNS. If it is not set, a loopback address sends up to 8KiB. Lower it if an interface has an MTU below 1280.",
  },
  {
    key: "dns-tcp-connections",
    unit: "count",
    default: 256,
    min: 1,
    max: 65_536,
    roles: ["agent"],
    targets: ["dns.tcpConnectionsMax"],
    meaning: "TCP connections per DNS address.",
  },
  {
    key: "dns-rate-limit",
    unit: "count",
    default: 200,
    min: 0,
    max: 100_000,
    roles: ["agent"],
    targets: ["dns.rateLimitPerSecond"],
    meaning:
      "Equal UDP replies per second to one client network outside of the fabric; 0 disables the limit.",
  },
];
