/**
 * The hooks by which parts shape the node's network. The data plane calls them in the order of the parts, and none
 * before all parts are open. Only `mesh` is read earlier.
 */
import type {
  AttachedEndpoint,
  EndpointSpec,
  MeshPath,
  NodeDesired,
  PublishedPort,
} from "../../../overlay/index.ts";
import type { EndpointFlows, PortClaimant, ReservedPorts } from "../../../plugins/index.ts";
import type { FabricView } from "./fabric-view.ts";

export interface DataplaneHooks {
  /**
   * Returns the desired kernel state with this part's share. It runs for every container that comes or goes, so it must
   * be cheap. Call `dataplane.apply()` when the share changes for a reason of its own.
   */
  desired?(state: NodeDesired, node: NodeFacts): NodeDesired;
  /**
   * Receives the monotonic time at which the node lease ends, after each renewal; undefined if it need not end without the agent.
   * A part that leaves anything behind which uses the node's addresses must end that by then.
   */
  leased?(endMs: number | undefined): void;
  /** Returns the host ports that this part publishes. CNI and netavark refuse them for other containers. */
  published?(): readonly PublishedPort[];
  /** Finds the ports that a new attachment may not publish. Open sockets are looked up only at the given ports. */
  reservedPorts?(claimant: PortClaimant, ports: readonly PublishedPort[]): Promise<ReservedPorts | undefined>;
  /** Resolves when the endpoint may get its interface. A rejection fails the attachment. */
  admit?(endpoint: EndpointSpec): Promise<void>;
  /** Completes an endpoint that has its interface, before its container starts. Must not throw. */
  attached?(endpoint: AttachedEndpoint): Promise<AttachedEndpoint>;
  /** Receives the state that a pass of the reconciler has applied. `isLocal`: only the links of containers have changed. */
  applied?(state: NodeDesired, isRulesetReplaced: boolean, isLocal: boolean): void;
  /** Follows the end and the reuse of container addresses. */
  readonly flows?: EndpointFlows;
  /**
   * The WireGuard mesh, which affects the MTU of containers and the paths to other nodes. One part has this hook, and it
   * precedes the data plane.
   */
  readonly mesh?: { readonly spansNetworks: boolean; readonly paths: readonly MeshPath[] };
}

export interface NodeFacts {
  /** The same object until the fabric changes. */
  readonly view: FabricView;
  /** False without a valid node lease. The data plane then removes all other nodes from the state. */
  readonly isMember: boolean;
  /** True while the node is in maintenance. */
  readonly isDraining: boolean;
}
