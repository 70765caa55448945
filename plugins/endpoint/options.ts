/** Options and limits of the endpoint service. */
import type { Cidr } from "../../base/addr/index.ts";
import type { Clock } from "../../base/clock/index.ts";
import type { AttachedEndpoint, PublishedPort, Segment } from "../../overlay/index.ts";
import type { Store } from "../../store/index.ts";
import type { AddressSource, EndpointFlows, EndpointLinks } from "./ports.ts";
import type { PortClaimant, ReservedPorts } from "./published-ports.ts";
import type { EndpointTenants } from "./tenant-rules.ts";

/**
 * Each deadline ends shortly before the runtime that waits least gives up, so that the runtime can still show the reason.
 *
 * - Attach: kubelet waits 4 min for a sandbox (cri-client, `RunPodSandbox` in remote_runtime.go), containerd passes that on,
 *   and cri-dockerd allows its plugins 220 s (`CNITimeoutSec`).
 * - Detach: CRI-O waits 1 min (`networkStop`), and so does containerd after a failed start (`deferCleanupTimeout`).
 * - Status: kubelet counts a runtime as down after 30 s without its status (`maxWaitForContainerRuntime` in kubelet.go).
 *
 * Nomad (an empty context in client/allocrunner/network_hook.go), netavark (`child.wait()` in src/network/plugin.rs) and
 * Docker (docker-plugin.ts) wait without a limit.
 */
export const endpointLimits = {
  /** Attachments and detachments in progress or queued; then ENDPOINT_BUSY. */
  operationsMax: 1024,
  /** Maximum time to attach or check a container; then ENDPOINT_DEADLINE. The plugin binary waits 5 s longer. */
  deadlineMs: 210_000,
  /** Maximum time to detach a container. */
  detachDeadlineMs: 55_000,
  /** Maximum time to answer CNI's STATUS. The plugin binary waits 5 s longer. */
  statusDeadlineMs: 15_000,
  /** Endpoints per node; then ENDPOINT_LIMIT. */
  endpointsMax: 8192,
};

export type EndpointLimits = Readonly<typeof endpointLimits>;

export interface EndpointServiceOptions {
  readonly addresses: AddressSource;
  readonly links: EndpointLinks;
  readonly flows?: EndpointFlows;
  /** The agent's own store, with the journal under `endpoint/`. */
  readonly store: Store;
  readonly clock: Clock;
  /** MTU of a container in this network, unless it requests another. */
  readonly mtu: (network: string) => number | Promise<number>;
  /** All pools of a network; default: those from which its container has addresses. */
  readonly pools?: (network: string) => readonly Cidr[] | undefined;
  /** The link-layer segment of a network whose containers are ports of a bridge. */
  readonly segment?: (network: string) => Promise<Segment | undefined>;
  /** Resolves when the ports of `published()` are active. */
  readonly onPublished?: () => Promise<void>;
  /** Host ports published by other plugins. */
  readonly publishedElsewhere?: () => readonly PublishedPort[];
  /** Finds the ports that a container may not publish. Open sockets are looked up only at the given ports. */
  readonly reservedPorts?: (
    claimant: PortClaimant,
    ports: readonly PublishedPort[],
  ) => Promise<ReservedPorts>;
  readonly tenants?: EndpointTenants;
  readonly limits?: Partial<EndpointLimits>;
  /** Differs after a reboot of the host. */
  readonly bootId?: string;
  readonly netnsExists?: (path: string) => boolean;
}

/** `attached` follows the change in the kernel, `detached` precedes it. */
export type EndpointChange = {
  readonly kind: "attached" | "detached";
  /** Absent when another plugin creates the interface. */
  readonly link?: AttachedEndpoint;
};
