/** The facts from which a node's packet filter is computed. */
import type { Cidr, Ip } from "../../../base/addr/index.ts";
import type { FurtherLabels, LabelledNetwork, Labels, NetworkPolicy, Pod } from "../../../policy/index.ts";

export interface PolicyNetwork extends LabelledNetwork {
  readonly pools: readonly Cidr[];
  /** Its containers are ports of a bridge. */
  readonly hasSegment?: boolean;
  /** Undefined for a network of the operator. */
  readonly tenant?: string | undefined;
}

/** An endpoint of this node. */
export interface PolicyEndpoint extends FurtherLabels {
  readonly network: string;
  readonly networkLabels?: Labels | undefined;
  readonly ips: readonly Ip[];
  /** Undefined while they are unknown: the endpoint is closed if they matter. */
  readonly labels: Labels | undefined;
  /** The same object while the pod is unchanged. "unknown" closes the endpoint. */
  readonly pod?: Pod | "unknown";
  /** Name of its host end, in a layer-2 network. */
  readonly port?: string;
}

export interface PortMember {
  readonly ip: Ip;
  readonly port: number;
}

/** An address that a container of this node got in a DNS answer. */
export interface LearnedAddress {
  /** The container's address in the family of `destination`. */
  readonly source: Ip;
  readonly destination: Ip;
  /** The name that it asked for, in lower case and without a final dot. */
  readonly name: string;
  /** Wall clock. */
  readonly expiresAtMs: number;
}

/** A tenant, or undefined for the operator. */
export type Owner = string | undefined;

/** A change of policies and labels that must take effect at one moment. */
export interface JointChange {
  /** The owners of all networks whose endpoints can get other rules. */
  readonly owners: ReadonlySet<Owner>;
  /** The policies that come or go, or whose peers are relabelled. */
  readonly policies: readonly NetworkPolicy[];
}

export interface FilterInput {
  readonly policies: readonly NetworkPolicy[];
  readonly networks: readonly PolicyNetwork[];
  readonly endpoints: readonly PolicyEndpoint[];
  /** Members of a peer group on other nodes. While they stay the same, so should the list: that saves a comparison. */
  readonly remoteMembers: (group: string) => readonly Ip[];
  /** The same for a port group. Default: none. */
  readonly remotePorts?: (group: string) => readonly PortMember[];
  /** Returns the addresses that a source has learned by now. It is also called between passes. */
  readonly learned?: (source: Ip) => Iterable<LearnedAddress>;
}
