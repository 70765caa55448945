/** A part of the server; process/part.ts describes the life cycle. A server keeps nothing on its host that needs a purge. */

import type { LocalBackend, Meter, Operation, ServerBackends } from "../../api/index.ts";
import type { Cidr } from "../../base/addr/index.ts";
import type { Fault } from "../../base/errors/index.ts";
import type { OwnedProblem } from "../../base/problems/index.ts";
import type { TenantScope } from "../../base/tenancy/index.ts";
import type { ControlServer, ControlServerOptions } from "../../control/index.ts";
import type { EmptyBlocksRequest } from "../../ipam/index.ts";
import type { KubernetesPolicy } from "../../policy/index.ts";
import type { ServerOptions } from "../process/options.ts";
import type { Needs, Part, PartDefinition, ProcessContext } from "../process/part.ts";
import type { Migration } from "./migration.ts";
import type { StoredSetting } from "./shared-settings.ts";

export interface ServerEvents {
  /** Called when the store was restored to an earlier state, or for another reason. This server then stops working. */
  readonly onRolledBack?: ((reason?: string) => void) | undefined;
  /**
   * Called when the start waits for a replicated store, or fails to open it. `why` returns the current reason.
   * `isShutOut` is true if the other servers run, but do not reach this one at its new address.
   */
  readonly onStoreMissing?: (why: () => Fault, isShutOut?: boolean) => void;
}

export interface ServerContext extends ProcessContext, ServerEvents {
  readonly options: ServerOptions;
}

/** Policies to write and to remove, and labels of networks to replace. All of it takes effect together. */
export interface PolicyChange {
  readonly put: readonly KubernetesPolicy[];
  readonly remove: readonly KubernetesPolicy[];
  /** By the name of the network. The caller has checked them. */
  readonly labels: ReadonlyMap<string, Readonly<Record<string, string>>>;
}

export interface ServerHooks {
  /** Asks the agents to return their empty blocks. */
  askForEmptyBlocks?(request: EmptyBlocksRequest): Promise<void>;
  /** Asks an agent of this server a question. One part has this hook. */
  askNode?(node: string, json: string): Promise<string>;
  /** The sessions of this server's agents. One part has this hook. */
  readonly sessions?: Pick<ControlServer, "askNode" | "connectedNodes" | "viewsCaughtUp">;
  /** Rejects if this server cannot admit another one. */
  assertMayGrow?(): Promise<void>;
  /** Precedes `heddle ca reset`, and ends every other access that the disk of a former server gives to the store. */
  beforeReset?(): Promise<void>;
  /** Replies to a server that has shown a valid token. One part has this hook. */
  readonly admitServer?: ControlServerOptions["admitServer"];
  /** Replies to a server that does not reach this one's member of etcd. One part has this hook. */
  readonly answerMember?: ControlServerOptions["answerMember"];
  /** Removes this server from the service `consul`, because it has left. */
  delist?(): Promise<void>;
  /** Called when this server has forgotten another one at a client's request. */
  serverForgotten?(): void;
  /** Writes the policies of a backup. One part has this hook. */
  changePolicies?(change: PolicyChange): Promise<void>;
  /** Returns the ranges of the routes, which no pool may overlap. */
  routedRanges?(): readonly Cidr[];
  /** Sends the server's report to its agents. */
  reportToAgents?(json: string): void;
  /** Returns problems with their owners, for `heddle tenant show`. It may return those of further owners than `tenants`. */
  tenantProblems?(
    tenants: readonly TenantScope[],
  ): readonly OwnedProblem[] | Promise<readonly OwnedProblem[]>;
  /** A setting of the fabric that the part keeps in the store. Parts with this hook precede the part `settings`. */
  readonly setting?: StoredSetting;
  /** The part's work at `heddle upgrade finish`, in order. Parts with this hook precede the part `upgrade`. */
  readonly migrations?: readonly Migration[];
  /**
   * Loads the routes of a feature, at the first request to the API. `isOwnSocket` is true for the server's local socket. Parts
   * with this hook precede the part `API`.
   */
  readonly operations?: (isOwnSocket: boolean) => Promise<readonly Operation[]>;
  /** Adds backends to the routes in `api`. Parts with this hook precede the part `API`. */
  readonly backends?: Partial<ServerBackends>;
  /** Adds backends to the routes about this process, on a server without an agent. */
  readonly localApi?: Partial<LocalBackend>;
  /** Reviews the nodes that join as members of a cluster. At most one part has this hook, and it precedes the part `control`. */
  readonly clusters?: ControlServerOptions["clusters"];
  /** Metrics that are read together with those of the part `overview`. Parts with this hook precede that part. */
  readonly overviewMetrics?: Meter;
}

export type ServerPart<Value = unknown> = Part<ServerContext, ServerHooks, Value>;

/** Declares a part. It runs once it has a line in features/server-parts.ts. */
export function serverPart<Needed extends Needs<ServerContext, ServerHooks>, Value = undefined>(
  part: PartDefinition<ServerContext, ServerHooks, Needed, Value>,
): ServerPart<Value> {
  return part;
}
