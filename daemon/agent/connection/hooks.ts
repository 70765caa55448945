/**
 * The hooks by which parts take part in the session with a server. Only `identity` and `joinProof` are used before the
 * phase `start`.
 */

import type { Fault } from "../../../base/errors/index.ts";
import type { AgentTrust, ClusterProof, ControlClientOptions, ControlEvent } from "../../../control/index.ts";
import type { ServiceRecord, WireguardIdentity } from "../../../registry/index.ts";
import type { Answers } from "./questions.ts";

export interface ConnectionHooks {
  /** Returns records that the node publishes beside its registrations. Call `recordsChanged` after each change. */
  records?(): Iterable<ServiceRecord>;
  /** Answers questions of other nodes, by their `kind`. Released kinds stay, and no two parts share one. */
  readonly answers?: Answers;
  /**
   * Returns the part's shares of the node's report by name, as JSON-safe values. Every server can read them
   * (server/reports/node-reports.ts). The hook runs every 2 s and soon after `reportChanged`, so it must be cheap. Each
   * change is a write to a shared store, so a share holds no counters or ages. Released names and fields stay.
   */
  report?(): Readonly<Record<string, unknown>>;
  /** Keeps the node lease. One part has this hook. */
  readonly lease?: LeaseHooks;
  /** Adds the WireGuard key to the hello. One part has this hook, and it precedes the connection. */
  readonly identity?: KeyIdentity;
  /** Lets the node join without a join token. One part has this hook, and it precedes the connection. */
  readonly joinProof?: JoinProof;
}

export interface KeyIdentity {
  /** Read for every hello. */
  readonly identity: WireguardIdentity;
  /** Handles a server's refusal of the hello. */
  refused(error: unknown): void;
}

export interface JoinProof {
  /** Returns the proof that this node is a member of a cluster. */
  proof(): Promise<ClusterProof>;
  /** Receives every event of the session, and may join again. */
  follow(event: ControlEvent, trust: AgentTrust): void;
  /** Returns the reason why a server that rejects the node's certificate gave it no new one. */
  refusalOf(server: string): Fault | undefined;
}

interface LeaseHooks
  extends Required<
    Pick<
      ControlClientOptions,
      | "knownNodeLease"
      | "heldClaims"
      | "inventory"
      | "onConcession"
      | "hasContainers"
      | "nodeCount"
      | "onJoined"
      | "onRenewed"
      | "onEmptyBlocksWanted"
    >
  > {
  /** Called repeatedly while the connected server has this store on etcd or Consul. */
  onSharedStore(storeId: string): void;
  /** Returns true if the node can serve containers without a server. */
  worksAlone(): boolean;
}
