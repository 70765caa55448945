/** Lists this node's endpoints as policies see them: their addresses, their labels, and the pods among them. */
import type { Ip } from "../../../base/addr/index.ts";
import type { ViewHandle } from "../../../control/index.ts";
import type { Dataplane } from "../../../daemon/agent/index.ts";
import { type EndpointSpec, hasSegment, hostInterfaceName } from "../../../overlay/index.ts";
import type { AttachRequest, Endpoint } from "../../../plugins/index.ts";
import { nodeLabels, nodesNetwork } from "../../../policy/index.ts";
import { policyClusterKey } from "../../../registry/index.ts";
import type { PolicyEndpoint } from "../kernel/filter-input.ts";
import type { NodePods } from "./node-pods.ts";

type Labels = Readonly<Record<string, string>>;

/** The labels that only a container's engine knows, by the id of its endpoint. */
export interface LabelSource {
  of(id: string): Labels | undefined;
  /** Returns the labels without those of the image. */
  ownOf(id: string): Labels | undefined;
  /** Returns the labels of the containers that share this one's address. */
  membersOf(id: string): readonly Labels[] | undefined;
  ids(): readonly string[];
  forget(ids: readonly string[]): void;
  onChange(listener: () => void): () => void;
}

const none = () => undefined;
export const withoutEngine: LabelSource = {
  of: none,
  ownOf: none,
  membersOf: none,
  ids: () => [],
  forget: none,
  onChange: () => none,
};

export interface LocalEndpointsOptions {
  readonly node: string;
  readonly fabric: ViewHandle;
  readonly dataplane: Dataplane;
  readonly labels: LabelSource;
  readonly pods: NodePods;
  /** Whether the kernel's table restricts an address. */
  readonly isRestricted: (ip: Ip) => boolean;
}

const noLabels = {};

export class LocalEndpoints {
  readonly #options: LocalEndpointsOptions;
  /** Addresses of endpoints that are being attached, which the journal does not have yet. */
  #arriving = new Map<string, readonly Ip[]>();

  constructor(options: LocalEndpointsOptions) {
    this.#options = options;
  }

  /** Whether a server has copied the policies of this node's cluster. */
  get hasClusterPolicies(): boolean {
    const { pods, fabric } = this.#options;
    return pods.source !== undefined && fabric.items.has(policyClusterKey(pods.source.cluster));
  }

  /** Whether the endpoint is a pod that must stay closed. */
  isUnknownPod(request: AttachRequest): boolean {
    return this.#podOf(request, this.hasClusterPolicies) === "unknown";
  }

  arrives({ containerId, ifname, addresses }: EndpointSpec): void {
    this.#arriving.set(`${containerId}/${ifname}`, addresses);
  }

  list(): readonly PolicyEndpoint[] {
    const { dataplane, isRestricted } = this.#options;
    const { networks } = dataplane.view;
    const { hasClusterPolicies } = this;
    const arriving = new Map<string, readonly Ip[]>();
    const endpoints = dataplane.endpoints.list().flatMap((endpoint): PolicyEndpoint[] => {
      const { request, phase } = endpoint;
      const network = networks.get(request.network);
      const port = network && hasSegment(network) && hostInterfaceName(request.containerId, request.ifname);
      const key = `${request.containerId}/${request.ifname}`;
      const reserved = phase === "attaching" ? this.#arriving.get(key) : undefined;
      if (reserved) arriving.set(key, reserved);
      const ips = phase === "attaching" ? (reserved ?? []) : endpoint.addresses.map(({ ip }) => ip);
      const pod = ips.length > 0 ? this.#podOf(request, hasClusterPolicies) : undefined;
      const listed = {
        network: request.network,
        networkLabels: network?.labels,
        ips,
        ...this.#labelsOf(endpoint),
        ...(port && { port }),
      };
      if (phase !== "detaching") return [pod ? { ...listed, pod } : listed];
      // No guard of a network closes a pod without a verdict.
      if (pod && ips.some(isRestricted)) return [{ ...listed, labels: undefined, pod: "unknown" }];
      // A routed endpoint without a verdict is closed. A port needs its verdict until it has left the bridge.
      return port ? [listed] : [];
    });
    this.#arriving = arriving;
    return endpoints;
  }

  /** Describes the endpoint with this address, also while it is being detached. */
  at(ip: Ip): Omit<PolicyEndpoint, "ips"> | undefined {
    const endpoint = this.#options.dataplane.endpoints
      .list()
      .find((each) => each.phase !== "attaching" && each.addresses.some((address) => address.ip === ip));
    if (!endpoint) return undefined;
    const pod = this.#options.pods.of(endpoint.request);
    return { network: endpoint.request.network, ...this.#labelsOf(endpoint), ...(pod && { pod }) };
  }

  /** The node itself, with each address that its programs send from. */
  node(): PolicyEndpoint {
    const { node, dataplane } = this.#options;
    const { meta = {}, fabric } = dataplane.view.nodes.get(node) ?? {};
    const ips = [...(fabric?.underlay ?? []), ...dataplane.nodeAddress.addresses];
    return {
      network: nodesNetwork.name,
      networkLabels: nodesNetwork.labels,
      ips,
      labels: nodeLabels(node, meta),
    };
  }

  /** Forgets the labels and pods of endpoints that no longer exist. */
  prune(): void {
    const { dataplane, labels, pods } = this.#options;
    const present = new Set(dataplane.endpoints.list().map(({ request }) => request.containerId));
    labels.forget(labels.ids().filter((id) => !present.has(id)));
    pods.keepOnly(present);
  }

  #podOf(request: AttachRequest, hasClusterPolicies: boolean): PolicyEndpoint["pod"] {
    const pod = this.#options.pods.of(request);
    return pod && !hasClusterPolicies ? "unknown" : pod;
  }

  /** Until the upgrade is finished, a container has one set of labels, as in the previous release. */
  #labelsOf({ request }: Endpoint): EndpointLabels {
    const all = labelsOfEndpoint(request, this.#options.labels);
    return this.#options.dataplane.view.isRaised ? all : { labels: all.labels };
  }
}

type EndpointLabels = Pick<PolicyEndpoint, "labels" | "ownLabels" | "memberLabels">;

export function labelsOfEndpoint(request: AttachRequest, known: LabelSource): EndpointLabels {
  const { origin, containerId: id, podman, labels = noLabels } = request;
  const memberLabels = known.membersOf(id);
  if (origin.plugin === "docker") return { labels: known.of(id), ownLabels: known.ownOf(id), memberLabels };
  return podman ? { labels: podman.labels, ownLabels: podman.ownLabels, memberLabels } : { labels };
}
