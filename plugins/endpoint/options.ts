/** Options and limits of the endpoint service. */
import type { Cidr } from "../../base/addr/index.ts";
import type { Clock } from "../../base/clock/index.ts";
import type { AttachedEndpoint, PublishedPort, Segment } from "../../overlay/index.ts";
import type { Store } from "../../store/index.ts";
import type { AddressSource, EndpointFlows, EndpointLinks } from "./ports.ts";

export const endpointLimits = {
  /** Attachments and detachments in progress or queued; then ENDPOINT_BUSY. */
  operationsMax: 1024,
  /**
   * Timeout of a call; then ENDPOINT_DEADLINE.
   *
   * Time after which a caller gets an error instead of a result; the plugin binary waits 10 s.
   */
  deadlineMs: 8000,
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
  /** Returns true for a UDP port on which the node receives tunnels or probes. */
  readonly isTunnelPort?: (port: number) => boolean;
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
