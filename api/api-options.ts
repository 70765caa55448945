/** The parts of one process that its API uses. */
import type { Clock } from "../base/clock/index.ts";
import type { Tenancy, Tenants } from "../base/tenancy/index.ts";
import type { LinkStore } from "../control/index.ts";
import type {
  AutopilotSettings,
  Datacenters,
  Majority,
  RegistryReads,
  RegistryWrites,
  SnapshotRecord,
} from "../registry/index.ts";
import type { OpenAccess, RightsSource, ServerAcl } from "./access/access.ts";
import type { ServiceContainers } from "./access/tenant-agent.ts";
import type { AgentBackend, SelfInfo } from "./agent/agent-backend.ts";
import type { MesosBackend } from "./consul/mesos-backend.ts";
import type { AgentTokenBackend } from "./consul/routes/acl/agent-token.ts";
import type { FollowLog } from "./consul/routes/monitor.ts";
import type { AddressBackend } from "./heddle/addresses.ts";
import type { BackupBackend } from "./heddle/backups.ts";
import type {
  AuthorityBackend,
  FabricBackend,
  LocalBackend,
  RecoveryBackend,
  TrustBackend,
} from "./heddle/fabric-backend.ts";
import type { Operation } from "./heddle/operation.ts";
import type { ClusterBackend } from "./heddle/servers.ts";
import type { BarrierBackend } from "./heddle/wait.ts";
import type { ApiHandler, ApiRequest, ApiResponse } from "./http/request.ts";
import type { RequestShares } from "./http/request-shares.ts";
import type { Meter } from "./metrics/metric.ts";

export interface ApiOptions {
  readonly self: SelfInfo;
  readonly clock: Clock;
  readonly random?: () => number;
  /** The namespace of Consul that counts as `default`. */
  readonly consulNamespace?: string | undefined;
  /** Set on servers. */
  readonly server?: ServerBackends;
  /** The operations that features add to those of `server`. */
  readonly featureOperations?: readonly Operation[];
  /** Returns the rights of a request's token in this process; absent: the server decides. */
  readonly rightsOf?: RightsSource;
  /** Returns true while the tokens of Consul, which root may have in its variables, are not imported yet. */
  readonly awaitsTokens?: () => boolean;
  /** Set on agents: returns the tenants of the fabric, as the same object until one changes. */
  readonly tenants?: () => Tenants;
  /** Set on agents: returns those tenants with their pools. */
  readonly tenancy?: () => Tenancy;
  /** Set on agents: finds the containers of tenants behind the services at the node's address. */
  readonly containers?: () => Promise<ServiceContainers>;
  /** Time without events after which an event stream sends a heartbeat. */
  readonly heartbeatEveryMs?: number;
  /** Set on agents. */
  readonly agent?: AgentBackend;
  readonly agentTokens?: AgentTokenBackend;
  readonly local?: LocalBackend;
  /** Set on agents without a local server: sends a request to a server. */
  readonly forward?: ApiHandler;
  /** Returns the revision of the server of `forward` at the start of the connection (index-floor.ts). */
  readonly indexFloor?: () => number;
  /** Returns the token that `forward` adds to requests without one. */
  readonly ownToken?: () => string;
  /** Set beside `forward`: handles `/v1/heddle/status/fabric`, also while no server is connected. */
  readonly fabricStatus?: (request: ApiRequest, rightsOf: RightsSource) => Promise<ApiResponse>;
  /** Measure the parts of the process, for `/v1/agent/metrics`. */
  readonly meters?: readonly Meter[];
  /** Source of `/v1/agent/monitor`. */
  readonly followLog?: FollowLog | undefined;
  /** Called once per warning for accepted requests of which a part will not work. */
  readonly onWarning?: (warning: string) => void;
  /** Called with the request for each error that results in status 500. */
  readonly onError?: (error: unknown, request: ApiRequest) => void;
}

export interface ServerBackends {
  readonly registry: RegistryReads;
  readonly writer: RegistryWrites;
  /** Returns the servers that confirm reads in place of their own etcd. */
  readonly majority?: () => Pick<Majority, "confirm" | "spread" | "absent"> | undefined;
  readonly fabric?: FabricBackend;
  readonly addresses?: AddressBackend;
  readonly backups?: BackupBackend;
  readonly barrier?: BarrierBackend;
  readonly authorities?: AuthorityBackend;
  readonly recovery?: RecoveryBackend;
  readonly cluster?: ClusterBackend;
  readonly autopilot?: AutopilotSettings;
  readonly datacenters?: Datacenters;
  readonly links?: LinkStore;
  /** Returns true while clients may have indexes of a store that a restore has replaced. */
  readonly isRestoredLately?: () => boolean;
  /** Returns the stored sets, for a snapshot. */
  readonly setRecords?: () => Promise<readonly SnapshotRecord[]>;
  /** Loads the operations of the features. `lazyApi` calls it, and passes the result as `featureOperations`. */
  readonly loadOperations?: (isOwnSocket: boolean) => Promise<readonly Operation[]>;
  /** Only for the socket of the server's own host. */
  readonly trust?: TrustBackend;
  /** Counts the writes in progress on all listeners of the server. */
  readonly writes?: Pick<RequestShares, "around">;
  /** Maximum number of open event streams. */
  readonly streamsMax?: number;
  /** Maximum size of a value, and of the body of a transaction. */
  readonly kvValueBytesMax?: number;
  readonly txnBytesMax?: number;
  /** Mesos-DNS's HTTP interface, if enabled. */
  readonly mesos?: MesosBackend;
  readonly openAccess?: OpenAccess;
  /** Present if ACLs are enabled. */
  readonly acl?: ServerAcl;
}
