/** Options of the DNS server and their defaults. */
import { randomBytes } from "node:crypto";
import { type Cidr, fabricDomains, type Ip, isLoopback, parseFqdn } from "../base/addr/index.ts";
import { type Clock, systemClock } from "../base/clock/index.ts";
import { FabricError } from "../base/errors/index.ts";
import type { CatalogReader } from "./catalog/catalog-reader.ts";
import type { HealthPolicy, SubsetPolicy } from "./catalog/choose-instances.ts";
import type { FabricNetworks } from "./catalog/client-instances.ts";
import type { ContainerDirectory } from "./catalog/container-directory.ts";
import type { ClientLocation } from "./catalog/proximity.ts";
import type { NameServer } from "./client/exchange.ts";
import { LoopWatch } from "./forward/loop-check.ts";
import { type DnsLimits, dnsLimitDefaults } from "./limits.ts";
import type { CertificateFiles } from "./listen/certificate.ts";
import type { Endpoint } from "./listen/endpoint.ts";
import type { NamingScheme } from "./naming/naming-scheme.ts";
import type { TtlPolicy } from "./naming/service-records.ts";
import type { Neighbours } from "./resolver/neighbours.ts";
import type { CookiePolicy } from "./serve/cookie.ts";
import type { LookupGuard } from "./serve/lookup-guard.ts";
import { sipKeyBytes } from "./serve/siphash.ts";

export interface ForwardOptions {
  /** Servers to ask, best first. Default: the name servers in `resolvConf`, except this server itself. */
  readonly servers?: readonly NameServer[];
  /** Returns the servers that some clients have in place of `servers`. All such clients share one list. */
  readonly serversOf?: (client: Ip) => readonly NameServer[] | undefined;
  /**
   * Servers for individual zones; the longest zone that contains a name applies. Zones are in lower case, without the
   * final dot.
   */
  readonly zones?: readonly { readonly zone: string; readonly servers: readonly NameServer[] }[];
  /** PEM of the CAs for servers over TLS. Default: the CAs that the host trusts. */
  readonly ca?: string;
  readonly resolvConf?: string;
  /** Files of the same format, used when `resolvConf` names only this server or resolvers that forward to it. */
  readonly uplinkConfs?: readonly string[];
  /** Shared by all servers of a process, as a question of one may return to another. Default: its own. */
  readonly watch?: LoopWatch;
  /** Selects the clients whose questions are forwarded. Default: loopback only. */
  readonly allowed?: (client: Ip) => boolean;
  /** Decides about each question of those clients, and sees its answer. Default: none. */
  readonly guard?: LookupGuard;
  /** Mixes upper and lower case in forwarded names (0x20). Some old servers do not repeat it. Default: false. */
  readonly mixCase?: boolean;
}

/** DNS over TLS, on the addresses of `listen`. */
export interface TlsOptions extends CertificateFiles {
  /** Default: 853. */
  readonly port?: number;
}

export interface CookieOptions {
  /**
   * 16 bytes each, the same on all servers behind one address. The first one creates cookies. Default: one random
   * secret.
   */
  readonly secrets?: readonly Uint8Array[];
  /** Replies with BADCOOKIE to a UDP client that supports cookies but has no valid one yet. Default: false. */
  readonly required?: boolean;
}

export type LogLevel = "debug" | "info" | "warn" | "error";

export interface DnsServerOptions {
  /**
   * Addresses to listen on, each for UDP and TCP. Not the wildcard, since a reply must come from the queried address.
   */
  readonly listen: readonly Endpoint[];
  readonly catalog: CatalogReader;
  /** Default: `consul`, `heddle`. The first is used in reverse answers. */
  readonly domains?: readonly string[];
  /** Default: `dc1`. */
  readonly datacenter?: string;
  /** Absent: names outside our domains are refused. */
  readonly forward?: ForwardOptions;
  /** Address pools of the fabric, whose reverse names this server answers. */
  readonly reversePools?: () => readonly Cidr[];
  /** The containers that a client can name without a domain. Default: none. */
  readonly neighbours?: Neighbours;
  /** Further facts about containers. Default: the catalog's names are all that is known. */
  readonly containers?: ContainerDirectory;
  /** Limits a container to the instances that its networks reach. Default: every client gets all. */
  readonly networks?: FabricNetworks;
  readonly ttl?: Partial<TtlPolicy>;
  readonly health?: Partial<HealthPolicy>;
  /** Naming schemes in addition to Consul's. Default: none. */
  readonly namingSchemes?: readonly NamingScheme[];
  /** Lets records below `dns/stub` in SkyDNS's domain name the servers of other zones. Default: false. */
  readonly skydnsStubs?: boolean | undefined;
  /** Default: every answer names all instances. */
  readonly subset?: Partial<SubsetPolicy>;
  /**
   * Locates the clients of a subnet, for resolvers that send one (RFC 7871) and for prepared queries that sort by
   * proximity.
   */
  readonly whereIs?: (subnet: Cidr) => ClientLocation | undefined;
  readonly limits?: Partial<DnsLimits>;
  readonly cookies?: CookieOptions;
  /** Absent: no DNS over TLS. */
  readonly tls?: TlsOptions;
  /** Networks whose UDP replies are not rate-limited, besides loopback. Default: none. */
  readonly unlimited?: () => readonly Cidr[];
  /**
   * `worker` answers frequent names over UDP in a separate thread. The default, `worker on demand`, starts that thread
   * when queries become frequent. `main` uses no threads.
   */
  readonly udp?: "worker" | "worker on demand" | "main";
  readonly clock?: Clock;
  /** 0 ≤ random() < 1; only for the order of answers. */
  readonly random?: () => number;
  readonly log?: (level: LogLevel, message: string, details: Readonly<Record<string, unknown>>) => void;
}

/** systemd-resolved(8), "/run/systemd/resolve/resolv.conf"; NetworkManager.conf(5), "no-stub-resolv.conf". */
const uplinkConfsDefault = [
  "/run/systemd/resolve/resolv.conf",
  "/run/NetworkManager/no-stub-resolv.conf",
] as const;

type WithoutDefault = "servers" | "serversOf" | "ca" | "guard";

export interface SettledOptions {
  readonly listen: readonly Endpoint[];
  readonly catalog: CatalogReader;
  readonly domains: readonly [string, ...string[]];
  readonly datacenter: string;
  readonly forward:
    | (Required<Omit<ForwardOptions, WithoutDefault>> & Pick<ForwardOptions, WithoutDefault>)
    | undefined;
  readonly reversePools: () => readonly Cidr[];
  readonly neighbours: Neighbours;
  readonly containers: ContainerDirectory | undefined;
  readonly networks: FabricNetworks | undefined;
  readonly ttl: TtlPolicy;
  readonly health: HealthPolicy;
  readonly namingSchemes: readonly NamingScheme[];
  /** SkyDNS's domain, if its stub zones are enabled. */
  readonly stubDomain: string | undefined;
  readonly subset: SubsetPolicy;
  readonly whereIs: (subnet: Cidr) => ClientLocation | undefined;
  readonly limits: DnsLimits;
  readonly cookies: CookiePolicy;
  readonly tls: Required<TlsOptions> | undefined;
  readonly unlimited: () => readonly Cidr[];
  readonly udp: "worker" | "worker on demand" | "main";
  readonly clock: Clock;
  readonly random: () => number;
  readonly log: NonNullable<DnsServerOptions["log"]>;
}

/** @throws DNS_INVALID_OPTION, ADDR_INVALID_NAME */
export function settleOptions(options: DnsServerOptions): SettledOptions {
  const [first, ...others] = (options.domains ?? fabricDomains()).map((domain): string => parseFqdn(domain));
  const limits = { ...dnsLimitDefaults, ...options.limits };
  const health = { onlyPassing: false, panicThreshold: 0, ...options.health };
  const subset = { instancesMax: 0, node: "", ...options.subset };
  const ttl = { nodeSeconds: 0, serviceSeconds: {}, negativeSeconds: 0, ...options.ttl };
  if (!first) throw invalid("domains", "name at least one domain, and not the root");
  const schemes = options.namingSchemes ?? [];
  const allDomains = [first, ...others, ...schemes.map(({ domain }) => domain)];
  if (new Set(allDomains).size < allDomains.length || allDomains.includes(""))
    throw invalid("namingSchemes", "give each a domain of its own, and not the root");
  const { skydnsStubs = false } = options;
  const skydns = schemes.find(({ name }) => name === "skydns")?.domain;
  if (skydnsStubs && (skydns === undefined || !options.forward))
    throw invalid(
      "namingSchemes.skydnsStubs",
      "needs the naming scheme of SkyDNS (--naming skydns) and forwarding",
    );
  if (options.listen.length === 0) throw invalid("listen", "name at least one address");
  if (options.listen.some(({ address }) => address === "0.0.0.0" || address === "::")) {
    throw invalid("listen", "name each address: a reply from the wildcard may leave from another address");
  }
  if (limits.udpBytesMax < 512 || limits.udpBytesMax > 65_000)
    throw invalid("limits.udpBytesMax", "512 to 65000");
  if (!(health.panicThreshold >= 0 && health.panicThreshold <= 1))
    throw invalid("health.panicThreshold", "0 to 1");
  if (!Number.isInteger(subset.instancesMax) || subset.instancesMax < 0)
    throw invalid("subset.instancesMax", "a whole number from 0 on");
  for (const seconds of [ttl.nodeSeconds, ttl.negativeSeconds, ...Object.values(ttl.serviceSeconds)]) {
    if (!Number.isInteger(seconds) || seconds < 0 || seconds > 0x7fffffff)
      throw invalid("ttl", "whole seconds from 0 on");
  }
  return {
    listen: options.listen,
    catalog: options.catalog,
    domains: [first, ...others],
    datacenter: (options.datacenter ?? "dc1").toLowerCase(),
    forward: options.forward && {
      resolvConf: "/etc/resolv.conf",
      uplinkConfs: uplinkConfsDefault,
      watch: new LoopWatch(),
      allowed: isLoopback,
      mixCase: false,
      zones: [],
      ...options.forward,
    },
    reversePools: options.reversePools ?? (() => []),
    neighbours: options.neighbours ?? { networksOf: () => [] },
    containers: options.containers,
    networks: options.networks,
    ttl,
    health,
    namingSchemes: schemes,
    stubDomain: skydnsStubs ? skydns : undefined,
    subset,
    whereIs: options.whereIs ?? (() => undefined),
    limits,
    cookies: settleCookies(options.cookies),
    tls: options.tls && { port: 853, ...options.tls },
    unlimited: options.unlimited ?? (() => []),
    udp: options.udp ?? "worker on demand",
    clock: options.clock ?? systemClock,
    random: options.random ?? Math.random,
    log: options.log ?? (() => {}),
  };
}

function settleCookies({
  secrets = [randomBytes(sipKeyBytes)],
  required = false,
}: CookieOptions = {}): CookiePolicy {
  if (secrets.length === 0 || secrets.some(({ length }) => length !== sipKeyBytes)) {
    throw invalid("cookies.secrets", `one or more of ${sipKeyBytes} bytes`);
  }
  return { secrets, required };
}

function invalid(option: string, rule: string): FabricError {
  return new FabricError("DNS_INVALID_OPTION", `start the DNS server: option ${option}: ${rule}`, {
    details: { option },
  });
}
