/**
 * Interfaces for the routes under `/v1/heddle/`. The daemon implements them with the address plan, the leases and its
 * own state.
 */

import type { Cidr, Family } from "../../base/addr/index.ts";
import type { ExplainQuestion, Explanation } from "../../dns/index.ts";
import type { NetworkChanges, NetworkRecord, NetworkSpec, PoolUse } from "../../ipam/index.ts";
import type { SnapshotRecord } from "../../registry/index.ts";
import type { Flows, FlowsRequest } from "./flows.ts";
import type { NamedLease } from "./lease-shapes.ts";
import type { Leave } from "./leave.ts";
import type { FabricNode } from "./shapes.ts";
import type { ComponentStatus } from "./status-row.ts";
import type { Trace, TraceRequest } from "./trace.ts";

/** The claims of a pool, with the counts that its nodes report. */
export interface CountedPool extends PoolUse {
  readonly used: string;
  readonly quarantined: string;
  readonly free: string;
  /** Nodes with addresses of the pool but without a current report. */
  readonly unobserved: readonly string[];
}

/** Address plan and fabric nodes; present on servers. */
export interface FabricBackend {
  networks(): Promise<readonly NetworkRecord[]>;
  /** Returns free pools for a network, which overlap none of `avoided` either. @throws IPAM_POOL_EXHAUSTED */
  drawPools(
    network: string,
    families: readonly Family[],
    avoided?: readonly Cidr[],
  ): Promise<readonly Cidr[]>;
  /** Checks the settings `docker` and `swarm` of a new or changed network. @throws IPAM_NETWORK_INVALID, IPAM_NETWORK_IN_USE */
  assertSuitsSwarms(
    action: string,
    network: Pick<NetworkSpec, "name" | "labels" | "docker" | "swarm">,
  ): Promise<void>;
  /** Adds the defaults of the fabric's level, which the other methods leave out. */
  withDefaults(network: NetworkRecord): NetworkRecord;
  /** Draws the pools that the spec lacks. @throws IPAM_NETWORK_INVALID, IPAM_NETWORK_EXISTS, TENANT_NOT_FOUND */
  createNetwork(spec: NetworkSpec): Promise<NetworkRecord>;
  /** @throws IPAM_NETWORK_NOT_FOUND, IPAM_NETWORK_INVALID */
  updateNetwork(name: string, changes: NetworkChanges): Promise<NetworkRecord>;
  /** @throws IPAM_NETWORK_NOT_FOUND, IPAM_NETWORK_IN_USE */
  deleteNetwork(name: string, options: { readonly force: boolean }): Promise<void>;
  /** Usage of one network's pools, or of all. @throws IPAM_NETWORK_NOT_FOUND */
  poolUse(network: string | undefined): Promise<readonly CountedPool[]>;
  nodes(): Promise<readonly FabricNode[]>;
  /** `force` also voids the node's certificate, unless the node `isLeaving` and waits for the response. @throws IPAM_NODE_NOT_FOUND */
  forgetNode(name: string, options: { readonly force: boolean; readonly isLeaving?: boolean }): Promise<void>;
}

/** Certificate authorities of the fabric; present on servers. */
export interface AuthorityBackend {
  /** Returns the store revision of the last change. @throws STORE_UNAVAILABLE */
  revision(): Promise<number>;
  /** Notifies the listener after each change. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void;
  /** @throws STORE_UNAVAILABLE */
  authorities(): Promise<{
    readonly fabric: string;
    /** PEM; one of them is the current signer. */
    readonly authorities: readonly { readonly certificate: string; readonly signs: boolean }[];
  }>;
}

/** Membership of nodes; present on servers, for their own host only. */
export interface Relays {
  /** Absent if every node may be a relay. */
  readonly allowed?: readonly string[];
  readonly relays: readonly string[];
  /** Nodes that offer to be relays and are not allowed. */
  readonly refused: readonly string[];
}

export interface TrustBackend {
  /** The token's text is returned only once. @throws CONTROL_TOKEN_INVALID, CONTROL_LIMIT */
  createToken(spec: {
    readonly role?: "server";
    readonly node?: string;
    readonly datacenter?: string;
    readonly readmits?: boolean;
    readonly ephemeral?: boolean;
    readonly tenant?: string;
    readonly servers?: readonly string[];
    readonly uses?: number;
    readonly ttlMs?: number;
  }): Promise<NewJoinToken>;
  tokens(): Promise<readonly JoinTokenInfo[]>;
  /** @throws CONTROL_TOKEN_NOT_FOUND */
  removeToken(id: string): Promise<void>;
  revokeNode(node: string): Promise<void>;
  relays(): Promise<Relays>;
  /** Undefined allows every node. @throws CONTROL_INVALID_NODE */
  allowRelays(nodes: readonly string[] | undefined): Promise<Relays>;
  /** Returns everything that turns another store into the same fabric, including its secrets. */
  backup(): Promise<{ readonly revision: number; readonly records: Iterable<SnapshotRecord> }>;
  /** @throws CONTROL_AUTHORITY_LOST */
  authorityStatus(): Promise<AuthorityStatus>;
  /**
   * Starts to replace the authority without disconnecting nodes. @throws CONTROL_ROTATION_UNDER_WAY,
   * CONTROL_AUTHORITY_LOST
   */
  rotateAuthority(): Promise<void>;
  /**
   * Replaces the authority at once, whatever its state. All earlier certificates become invalid. Returns a token with
   * which the known nodes can join again.
   */
  resetAuthority(signal?: AbortSignal): Promise<NewJoinToken>;
}

export interface AuthorityStatus {
  readonly fabric: string;
  readonly step: "steady" | "distributing" | "moving";
  readonly authorities: readonly {
    /** SHA-256 of its public key as base64url, as in join tokens. */
    readonly fingerprint: string;
    readonly role: "signs" | "next" | "former";
    readonly untilMs: number;
  }[];
  /** Number of nodes with a currently valid certificate. */
  readonly nodes: number;
  /** Number of those nodes that are not ready for the next step. */
  readonly waitsFor: number;
  /** At this time the next step starts regardless. */
  readonly stepUntilMs?: number;
}

/** Recovery of the address plan from the nodes; present on servers. */
export interface RecoveryBackend {
  status(): Promise<RecoveryReport>;
  /** @throws IPAM_RECOVERY_STATE, IPAM_RECOVERY_CONFLICT */
  finish(gone: readonly string[]): Promise<RecoveryReport>;
  /** @throws IPAM_RECOVERY_STATE */
  cancel(gone: readonly string[]): Promise<void>;
}

export interface RecoveryReport {
  readonly phase: "none" | "gathering" | "done";
  readonly nodes: readonly {
    readonly node: string;
    readonly atMs: number;
    readonly hasLeft: boolean;
    readonly leaseContinues?: true;
    readonly blocks: readonly string[];
    readonly statics: readonly string[];
  }[];
  readonly missing: readonly string[];
  /** Time that running nodes may still need to report; absent once it has passed. */
  readonly waitMs?: number;
  readonly conflicts: readonly {
    readonly about: string;
    readonly nodes: readonly string[];
    readonly why: string;
  }[];
  readonly networks: readonly string[];
}

export interface JoinTokenInfo {
  /** Absent in the token of a node or a link. */
  readonly role?: "server";
  readonly id: string;
  readonly node?: string;
  readonly datacenter?: string;
  /** Nodes of the catalog can join with it even without the key of their last certificate. */
  readonly readmits?: boolean;
  readonly ephemeral?: boolean;
  readonly tenant?: string;
  /** The addresses of servers in the line of an ephemeral token. */
  readonly servers?: readonly string[];
  readonly usesLeft: number;
  readonly createdAtMs: number;
  readonly expiresAtMs: number;
}

export interface NewJoinToken extends JoinTokenInfo {
  readonly token: string;
}

/** State of this process; present on every process. */
export interface LocalBackend {
  status(): Promise<ProcessStatus>;
  /** Addresses of containers on this node; empty for a process without an agent. */
  leases(): Promise<readonly NamedLease[]>;
  /** Returns what a purge would remove from the kernel, one line per step in the format of ip(8). */
  purgePlan(): Promise<readonly string[]>;
  /** Present only on an agent's local socket. */
  readonly leave?: Leave;
  /** Explains the answer of this node's DNS to a question; absent on a process without DNS. @throws DNS_INVALID_NAME */
  explain?(question: ExplainQuestion): Promise<Explanation>;
  /** Follows a connection between two ends; absent on a process without a network. @throws DAEMON_TRACE_END */
  trace?(request: TraceRequest, caller: { readonly mayProbeHosts: boolean }): Promise<Trace>;
  /** Collects the flows of all nodes. @throws CONTROL_LIMIT, IPAM_NODE_NOT_FOUND */
  flows?(request: FlowsRequest): Promise<Flows>;
  /** Returns undefined when the process has applied all changes that it knows of, or after `waitMs` what it still waits for. */
  settle?(waitMs: number): Promise<string | undefined>;
}

export interface ProcessStatus {
  readonly mode: "up" | "server" | "agent";
  readonly version: string;
  readonly node: string;
  readonly datacenter: string;
  readonly startedAtMs: number;
  readonly components: readonly ComponentStatus[];
}
