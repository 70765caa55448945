/** Parsed options of the processes, created by the command line and by tests. */

import type { Cidr, Ip, IpRange } from "../../base/addr/index.ts";
import type { Fault } from "../../base/errors/index.ts";
import type { ForwardOptions, NameServer, NamingOptions, TlsOptions, TtlPolicy } from "../../dns/index.ts";
import type { UdpEndpoint } from "../../kernel/index.ts";
import type { EngineAccess } from "../../store/index.ts";
import type { NodeUnderlay } from "./address/underlay.ts";
import type { FaultWatch } from "./faults/fault-watch.ts";
import type { HostPort } from "./host-port.ts";
import type { ProcessLimits } from "./limits.ts";
import type { LiveSetting } from "./live-setting.ts";
import type { Log } from "./log.ts";

export interface HttpsOptions {
  readonly listen: HostPort;
  /** The operator's certificate and key, both or none. If absent, the fabric's authority issues a certificate. */
  readonly certFile?: string;
  readonly keyFile?: string;
  /** Clients must present a certificate from one of these authorities. */
  readonly clientCaFile?: string;
}

export interface ClusterOptions {
  /** The name of a Kubernetes cluster in the fabric; the same on its agents and on all servers. */
  readonly name: string;
  /** Path of the file. If absent, the process runs in a pod and uses its ServiceAccount. */
  readonly kubeconfig?: string | undefined;
}

export interface ServiceAccount {
  readonly namespace: string;
  readonly name: string;
}

export interface NodeClusterOptions extends ClusterOptions {
  /** The name of this node in Kubernetes. */
  readonly node: string;
  /** File with the ServiceAccount token with which the node joins. */
  readonly joinTokenFile?: string | undefined;
}

export interface ProcessOptions {
  /** Directory for sockets and pid files. */
  readonly runDir: string;
  /** Directory for the store and the journal. */
  readonly dataDir: string;
  readonly datacenter: string;
  readonly http: HostPort;
  /** If absent, HTTP is plain text only. */
  readonly https?: HttpsOptions;
  /** Host names accepted by HTTP, in addition to addresses, localhost, the host's and the node's name; `any` accepts all. */
  readonly httpHosts?: readonly string[];
  /** DNS domains that have the same names as `consul`, in lower case. The first one is used in reverse answers. */
  readonly dnsDomains?: readonly string[];
  /** The namespace of Consul that counts as `default`. */
  readonly consulNamespace?: string;
  /** Allows HTTP and gRPC in plain text beyond loopback; gRPC then uses plain text on every TCP address. */
  readonly insecure: boolean;
  readonly limits?: ProcessLimits;
  readonly log: Log;
  /** The owner of the host's address, if a server and an agent share it. Otherwise each opens its own. */
  readonly underlay?: NodeUnderlay;
  /** Returns the differences between the running process and its configuration, for the status. */
  readonly configuration?: () => { readonly problems: readonly Fault[]; readonly notes: readonly string[] };
  /** The crashes and defects of the process, for the status. */
  readonly faults?: FaultWatch;
}

export interface ServerOptions extends ProcessOptions, Pick<AgentOptions, "node" | "advertise"> {
  /** Default ACL policy where no rule applies. If absent, the server uses that of the fabric. */
  readonly acl?: "allow" | "deny" | "off";
  /** Further settings that must be the same on all servers, by their keys in the configuration file; without defaults. */
  readonly sharedSettings?: Readonly<Record<string, string>>;
  /** Secret of the first token, for a store that is not bootstrapped yet; or the error for its missing file. */
  readonly aclInitialToken?: string | Error;
  /** Domain of the Mesos-DNS names. Its HTTP interface is served only if this is set. */
  readonly mesosDomain?: string;
  /** `memory`, `sqlite:PATH`, `etcd:URL[,URL]` or `consul:URL[,URL]`. */
  readonly store: string;
  /** Credentials and options for an external store. */
  readonly storeAccess?: EngineAccess;
  /** Makes this server a further one of an existing fabric. It has no effect on a server that is a member. */
  readonly join?: ServerJoin;
  /** Pools of a new fabric's default network. An empty list creates no network; if absent, free pools are selected. */
  readonly defaultPool?: readonly Cidr[];
  readonly podNetwork?: PodNetwork;
  /** Ranges of service addresses, at most one per family; absent: those in use, or the default ones. */
  readonly serviceRanges?: readonly Cidr[];
  /** Ranges of public addresses; absent: those in the store. */
  readonly publicRanges?: readonly IpRange[];
  /** Address for agents of other hosts; agents of this host use the socket in `runDir`. */
  readonly grpc?: HostPort;
  /** `HOST:PORT` that agents learn for this server; default: that of `grpc`, with the host's address for a wildcard. */
  readonly grpcAdvertise?: string;
  /** The address at which other sites reach this machine. It need not be on an interface. */
  readonly publicIp?: Ip;
  /** Kubernetes clusters, each with the account of its agents. */
  readonly clusters?: readonly (ClusterOptions & {
    readonly account: ServiceAccount;
    readonly isDefaultLoadBalancer?: boolean;
  })[];
}

export interface ServerJoin {
  /** `HOST:PORT` of servers of the fabric. */
  readonly servers: readonly string[];
  /** From `heddle token create --role server`. */
  readonly token: string;
}

/** Settings of the network `pods`, which servers create. */
export interface PodNetwork {
  readonly pools: readonly Cidr[];
  readonly backend?: string;
}

/** Options for DNS answers beyond Consul's. */
export interface AnswerOptions {
  /** 0 to 1; 0 = never. */
  readonly panicThreshold: number;
  /** Maximum number of instances per answer; 0 = all. */
  readonly subsetMax: number;
  readonly flapDamping: boolean;
  /** Default: 0 for all names. */
  readonly ttl?: Partial<TtlPolicy>;
  readonly namingSchemes: NamingOptions;
}

export interface AgentOptions extends ProcessOptions {
  /** Secret of the agent's own token, for DNS and for requests without a token. */
  readonly aclToken?: LiveSetting<string>;
  /** Replaces `aclToken` for DNS. */
  readonly aclDnsToken?: LiveSetting<string>;
  /** `HOST:PORT` or `unix:PATH`, in order of preference. */
  readonly servers: readonly string[];
  /** False if the agent must use no other addresses than `servers`. Default: true. */
  readonly learnsServers?: boolean;
  /** Directory of the node's certificate; default `identity` in the data directory. */
  readonly identityDirectory?: string;
  /** Join token from `heddle token create`, for the first connection. */
  readonly joinToken?: string;
  /** The Kubernetes cluster of which this host is a node. */
  readonly cluster?: NodeClusterOptions;
  readonly node?: string;
  readonly nodeMeta: Readonly<Record<string, string>>;
  readonly advertise?: string;
  readonly zone: string;
  /** Further addresses for the API in plain text, which serve clients only while the ACLs deny by default. */
  readonly plainHttp?: readonly HostPort[];
  /** Requests without a token have `aclToken` also if they come from beyond loopback. */
  readonly sharesToken?: boolean;
  /** The site moves from Consul, which still has its ports. The listeners above have spare ones. */
  readonly isBesideConsul?: boolean;
  readonly dns: HostPort;
  /** Further addresses of the host's DNS, without TLS. */
  readonly furtherDns?: readonly HostPort[];
  /** Resolvers for other names; default: those in /etc/resolv.conf. The list may change while the process runs. */
  readonly upstream?: readonly NameServer[];
  /** Resolvers for individual zones. */
  readonly forwardZones: NonNullable<ForwardOptions["zones"]>;
  /** If absent, DNS over TLS is off. */
  readonly dnsTls?: TlsOptions;
  readonly answers: AnswerOptions;
  readonly vxlanPort: number;
  /** If absent, it is off, and `heddle doctor` may suggest it. */
  readonly fastPath?: boolean;
  /** Names of firewall rules that cached packets may skip, although the fast path does not know them. */
  readonly fastPathHarmless?: readonly string[];
  readonly wireguard: WireguardOptions;
  readonly enableScripts: boolean;
  /** Allows the scripts of definition files only. */
  readonly enableLocalScripts?: boolean;
  /** Default: the owner of `servicesDir`, or else root. */
  readonly scriptUser?: string;
  /** The targets that checks from the labels of containers may have. Default: `own`. */
  readonly containerChecks?: "own" | "any";
  /** Folder with definition files of services and checks, which need not exist. */
  readonly servicesDir: string;
  /** Socket of the Docker Engine whose containers are followed, if any. */
  readonly docker?: string;
  /** The proxy whose labels become the tags of services. */
  readonly dockerTags?: "traefik";
  /** True if the variables `SERVICE_…` of containers register services. */
  readonly registratorVariables?: boolean;
  /** Directory in which engines look for `heddle.sock`; default: /run/docker/plugins on a host with an engine. */
  readonly dockerPluginDir?: string;
  /** How long an object must be missing at the engine before it is removed. */
  readonly dockerGraceMs: number;
}

export const controlSocket = "control.sock";
export const cniSocket = "cni.sock";
/** Socket for podman's netavark backend. */
export const netavarkSocket = "netavark.sock";
/** Socket configured by `heddle docker install`. */
export const dockerSocket = "docker.sock";
/** API sockets for local tools: that of the agent, and that of a server without an agent. */
export const apiSockets = { agent: "api.sock", server: "server.sock" } as const;

export interface WireguardOptions {
  readonly port: number;
  readonly publicAddress?: UdpEndpoint;
  readonly isRelay: boolean;
  /** UDP port for peers, if the node is their gateway. */
  readonly peerPort: number;
  readonly allowsWireguardGo: boolean;
  readonly keyLifetimeMs: number;
}
