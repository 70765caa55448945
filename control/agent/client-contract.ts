/** Options and events of the agent's control client. */
import type { Cidr, Ip } from "../../base/addr/index.ts";
import type { Clock } from "../../base/clock/index.ts";
import type { FabricError } from "../../base/errors/index.ts";
import type { Concession, EmptyBlocksRequest, HeldClaim } from "../../ipam/index.ts";
import type { AgentIdentity } from "../agent-identity.ts";
import type { ControlClientLimits } from "../limits.ts";
import type { AgentTrust } from "../trust/agent-trust.ts";
import type { OpenChannel } from "./channel.ts";
import type { RegistrationSource } from "./registration-sync.ts";
import type { ServerList } from "./server-choice.ts";
import type { ViewCache } from "./view-cache.ts";

export interface JoinedNodeLease {
  readonly epoch: number;
  readonly reclaimAfterMs: number;
  /** Number of renewals; absent if the server does not say. */
  readonly renewal?: number;
  /** Monotonic time at which the agent sent the hello or heartbeat that this answers. */
  readonly sentAtMs: number;
}

export interface ServerWelcome extends JoinedNodeLease {
  readonly server: string;
  readonly version: string;
  readonly datacenter: string;
  readonly storeId: string;
  readonly revision: number;
  /** The node lease named in the hello continues in this store, so the node keeps its blocks and addresses. */
  readonly takenOver: boolean;
  /** The prefixes of those `heldClaims` that the store does not have. */
  readonly unconfirmed?: readonly (Cidr | Ip)[];
}

export interface KnownNodeLease extends Pick<ServerWelcome, "storeId" | "epoch" | "renewal"> {
  /** The node has seen this store on etcd or Consul. */
  readonly isStoreShared?: boolean;
}

export type ControlEvent =
  | { readonly kind: "connected"; readonly address: string; readonly welcome: ServerWelcome }
  | { readonly kind: "disconnected"; readonly address: string; readonly error: FabricError }
  | { readonly kind: "restated"; readonly address: string }
  | { readonly kind: "refused"; readonly address: string; readonly error: FabricError }
  | { readonly kind: "failed"; readonly action: string; readonly error: unknown };

export interface ControlState {
  readonly connected: boolean;
  /** Address of the server that is connected or being tried. */
  readonly address: string;
  /** Monotonic time of the last change between connected and disconnected. */
  readonly sinceMs: number;
  /** Time since the last contact with a server; undefined if there was none. */
  readonly lastContactMs: number | undefined;
  /** Maximum age of the connected server's data while it has lost its store; undefined while the store is reachable. */
  readonly storeSilentMs: number | undefined;
  readonly welcome: ServerWelcome | undefined;
  /** JSON that the connected server reports about the servers and their store; undefined if it sent none. */
  readonly serverReport?: string | undefined;
  /** Reason for the missing connection. */
  readonly error: FabricError | undefined;
  readonly views: number;
  /** The maximum of calls, while the agent refuses further watchers. */
  readonly reachedCallsMax?: number | undefined;
}

export interface ControlClientOptions {
  /** `HOST:PORT` or `unix:PATH`, in order of preference; at least one. */
  readonly servers: readonly string[] | ServerList;
  readonly node: AgentIdentity;
  /** Credentials for servers on TCP; plain text if absent. */
  readonly trust?: Pick<AgentTrust, "credentials">;
  /** Opens a channel to a server. Default: gRPC. */
  readonly channels?: OpenChannel;
  readonly clock: Clock;
  readonly random?: () => number;
  /** The node lease in the agent's journal, which the node asks to continue. */
  readonly knownNodeLease?: () => KnownNodeLease | undefined;
  /** The claims of that lease, which the server compares with the store. */
  readonly heldClaims?: () => readonly HeldClaim[];
  /** Inventory of the node's blocks and addresses (from ipam), for servers that recover the address plan. */
  readonly inventory?: () => string | undefined;
  /** Gives up what another node has reported too. */
  readonly onConcession?: (concession: Concession) => Promise<void>;
  /** True if containers use addresses of the node lease. Only a node without them leaves its lease for another store. */
  readonly hasContainers?: () => boolean;
  /** Number of nodes in the fabric; 0 if unknown. In a small fabric the agent retries sooner. */
  readonly nodeCount?: () => number;
  readonly onJoined?: (welcome: ServerWelcome) => Promise<void>;
  readonly onRenewed?: (nodeLease: JoinedNodeLease) => void;
  readonly onEmptyBlocksWanted?: (request: EmptyBlocksRequest) => void;
  /** Receives each report of the server at this address, as JSON. The first may precede the event `connected`. */
  readonly onReport?: (address: string, json: string) => void;
  /** Answers a question of another node, both as JSON. */
  readonly onQuestion?: (json: string) => Promise<string>;
  readonly registrations?: RegistrationSource;
  readonly cache?: ViewCache;
  readonly limits?: Partial<ControlClientLimits>;
  readonly log?: (event: ControlEvent) => void;
}
