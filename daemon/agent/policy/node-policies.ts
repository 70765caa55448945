/**
 * Applies the fabric's network policies on this node. Policies come with the `fabric` view, labels from the endpoints
 * themselves. An interface is made only after the packet filter has the policies of its endpoint.
 *
 * At start, the table of the last run stays in the kernel until the members of all peer groups are known again.
 */

import type { ComponentStatus } from "../../../api/index.ts";
import type { Ip } from "../../../base/addr/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import { Listeners } from "../../../base/listeners/index.ts";
import { count } from "../../../base/text/index.ts";
import type { ControlClient, ViewChange, ViewHandle } from "../../../control/index.ts";
import { ipamKeys } from "../../../ipam/index.ts";
import type { Kernel } from "../../../kernel/index.ts";
import {
  type EndpointSpec,
  type FilterInput,
  groupsOf,
  hasSegment,
  hostInterfaceName,
  indexGroups,
  type PolicyEndpoint,
  PolicyFilter,
  type Problem,
} from "../../../overlay/index.ts";
import type { Endpoint } from "../../../plugins/index.ts";
import {
  type KubernetesPolicy,
  matchesLabels,
  type NetworkPolicy,
  nodeLabels,
  nodesNetwork,
  type PeerGroup,
  peerGroupsOf,
  policyOf,
  policyShape,
} from "../../../policy/index.ts";
import { networkPoliciesPrefix, nodeKey } from "../../../registry/index.ts";
import type { Log } from "../../process/log.ts";
import type { Teardown } from "../../process/teardown.ts";
import type { Dataplane } from "../dataplane/dataplane.ts";
import { bridgeNetfilterOff, hasBridgeNetfilter } from "./bridge-netfilter.ts";
import type { DockerLabels } from "./docker-labels.ts";
import { PeerMembers } from "./peer-members.ts";
import type { PeerRegistrations } from "./peer-registrations.ts";

export interface NodePoliciesOptions {
  readonly node: string;
  readonly kernel: Kernel;
  readonly clock: Clock;
  readonly client: Pick<ControlClient, "subscribe" | "state">;
  readonly fabric: ViewHandle;
  readonly dataplane: Dataplane;
  readonly labels: DockerLabels;
  readonly peers: PeerRegistrations;
  readonly log: Log;
}

/** Time that a starting agent waits for the peers of network policies; the old rules apply meanwhile. */
export const policyMembersWaitMs = 2000;

const noLabels = {};

export class NodePolicies {
  readonly #options: NodePoliciesOptions;
  readonly #filter: PolicyFilter;
  readonly #members: PeerMembers;
  /** By record of the view, so that a policy that stays is not compiled again. */
  readonly #parsed = new WeakMap<object, NetworkPolicy>();
  #policies: readonly NetworkPolicy[] = [];
  #groups = indexGroups([]);
  #groupsById: ReadonlyMap<string, PeerGroup> = new Map();
  #damaged = 0;
  readonly #listeners = new Listeners();
  #isStarted = false;
  readonly #started = Promise.withResolvers<void>();
  /** Addresses of endpoints that are being attached, which the journal does not have yet. */
  #arriving = new Map<string, readonly Ip[]>();

  constructor(options: NodePoliciesOptions) {
    const { node, kernel, clock, client, dataplane } = options;
    this.#options = options;
    this.#members = new PeerMembers({
      node,
      client,
      view: () => dataplane.view,
      group: (id) => this.#groupsById.get(id),
      onChange: () => this.#changed(),
    });
    this.#filter = new PolicyFilter({ kernel, clock, input: () => this.#input() });
  }

  /**
   * Registers the members of peer groups that are known from the last run. This must happen before the agent connects:
   * the server forgets whatever is missing then, and other nodes would close out containers that run on.
   */
  restore(teardown: Teardown): void {
    const { fabric, dataplane } = this.#options;
    this.#read();
    this.#publish();
    teardown.add(
      "policy node addresses",
      dataplane.nodeAddress.onChange(() => this.#publish()),
    );
    teardown.add(
      "policy changes",
      fabric.onChange((change) => this.#follow(change)),
    );
  }

  /** Must end before the first endpoint is attached. */
  async start(teardown: Teardown): Promise<void> {
    const { client, dataplane, labels, clock } = this.#options;
    teardown.add("policies", async () => {
      await this.#filter.stop();
      this.#members.close();
    });
    this.#filter.prepare();
    const late = new AbortController();
    const timer = clock.setTimer(policyMembersWaitMs, () => late.abort());
    await this.#members.ready(client.state.connected, late.signal).catch(() => undefined);
    timer.cancel();
    this.#isStarted = true;
    this.#started.resolve();
    this.#filter.follow();
    teardown.add(
      "policy endpoints",
      dataplane.endpoints.onChange(() => this.#endpointsChanged()),
    );
    teardown.add(
      "policy labels",
      labels.onChange(() => this.#endpointsChanged()),
    );
    this.#publish();
    const first = this.#filter.update();
    // Without a policy there is only an old table to remove, for which nobody has to wait.
    if (this.#policies.length > 0) await first.catch((error: unknown) => this.#failed(error));
    else first.catch((error: unknown) => this.#failed(error));
  }

  get all(): readonly NetworkPolicy[] {
    return this.#policies;
  }

  /** The policies that refuse packets, by the mark of those packets. */
  get refusals(): PolicyFilter["refusals"] {
    return this.#filter.refusals;
  }

  get recordingProblem(): Problem | undefined {
    return this.#filter.status.recordingProblem;
  }

  /** Calls the listener when `all` has changed. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void {
    return this.#listeners.add(listener);
  }

  /** Resolves when the packet filter has the current policies and peers, or has failed to load them. */
  async applied(): Promise<void> {
    await this.#started.promise;
    await this.#filter.update().catch(() => undefined);
  }

  /** Returns the addresses of this node's endpoints that a policy of this name selects. */
  selectedBy(name: string): readonly Ip[] {
    const named = this.#policies.filter((policy) => policy.name === name);
    return this.#endpoints().flatMap(({ network, labels, ips }) =>
      labels && named.some((policy) => policy.network === network && matchesLabels(policy.endpoints, labels))
        ? ips
        : [],
    );
  }

  /** Nothing while there are no policies. */
  components(): readonly ComponentStatus[] {
    const { problem } = this.#filter.status;
    if (this.#policies.length === 0 && this.#damaged === 0 && !problem) return [];
    const endpoints = this.#endpoints();
    const restricted = (direction: "ingress" | "egress") =>
      endpoints.filter(({ ips }) => ips.some((ip) => this.#filter.restricts(direction, ip))).length;
    const ingress = restricted("ingress");
    const egress = restricted("egress");
    const unknown = endpoints.filter(({ labels }) => labels === undefined).length;
    const flaws = [
      ...(problem ? [`the packet filter is not up to date: ${problem.message}`] : []),
      ...(this.#damaged > 0
        ? [`${count(this.#damaged, "policy")} cannot be read; install the servers' release`]
        : []),
      ...(unknown > 0
        ? [`${count(unknown, "endpoint waits for its labels", "endpoints wait for their labels")}`]
        : []),
    ];
    return [
      {
        name: "policies",
        state: problem || this.#damaged > 0 ? "degraded" : "ok",
        summary: [
          `${count(this.#policies.length, "policy restricts", "policies restrict")} ingress of ${count(ingress, "endpoint")} and egress of ${egress}`,
          ...flaws,
        ].join("; "),
        details: {
          policies: this.#policies.length,
          ingress,
          egress,
          unknown,
          damaged: this.#damaged,
          problem,
        },
      },
    ];
  }

  /** Reports a missing br_netfilter; empty if the node has it or does not need it. */
  async segmentComponents(): Promise<readonly ComponentStatus[]> {
    if (!this.#filter.status.hasSegments || (await hasBridgeNetfilter(this.#options.kernel))) return [];
    const { cause, fix } = bridgeNetfilterOff;
    return [{ name: "bridge filter", state: "degraded", summary: `${cause}; ${fix}` }];
  }

  /** Resolves when the packet filter has the policies of a new endpoint; otherwise its interface would stay closed. */
  async admit({ containerId, ifname, addresses }: EndpointSpec): Promise<void> {
    if (this.#policies.length === 0) return;
    this.#arriving.set(`${containerId}/${ifname}`, addresses);
    await this.#filter.update();
  }

  #follow({ puts, deletes }: ViewChange): void {
    const keys = [...puts.keys(), ...deletes];
    const hasPolicy = keys.some((key) => key.startsWith(networkPoliciesPrefix));
    if (hasPolicy) this.#read();
    // Labels of networks and the node's own record also decide who belongs to a group.
    const own = nodeKey(this.#options.node);
    if (hasPolicy || keys.some((key) => key === own || key.startsWith(ipamKeys.networks))) this.#publish();
    this.#changed();
  }

  #endpointsChanged(): void {
    // Each step below visits all endpoints.
    if (this.#policies.length === 0 && this.#options.labels.ids().length === 0) return;
    this.#publish();
    this.#changed();
  }

  #changed(): void {
    if (this.#isStarted) this.#filter.update().catch((error: unknown) => this.#failed(error));
  }

  #failed(error: unknown): void {
    this.#options.log.error({ error }, "apply network policies");
  }

  #read(): void {
    const policies: NetworkPolicy[] = [];
    this.#damaged = 0;
    for (const [key, record] of this.#options.fabric.items) {
      if (!key.startsWith(networkPoliciesPrefix)) continue;
      const policy = this.#parse(record);
      if (policy) policies.push(policy);
      else this.#damaged++;
    }
    this.#policies = policies;
    this.#groups = indexGroups(policies);
    this.#listeners.notify();
    this.#groupsById = new Map(policies.flatMap(peerGroupsOf).map((group) => [group.id, group]));
  }

  #parse(record: unknown): NetworkPolicy | undefined {
    const known = typeof record === "object" && record !== null ? this.#parsed.get(record) : undefined;
    if (known) return known;
    const parsed: KubernetesPolicy | undefined = policyShape.safeParse(record).data;
    const policy = parsed && policyOf(parsed);
    if (policy) this.#parsed.set(record as object, policy);
    return policy;
  }

  /** Returns the facts that explain a decision about one of its endpoints. */
  facts(): Pick<FilterInput, "policies" | "endpoints" | "remoteMembers"> & {
    readonly problem: string | undefined;
  } {
    const remoteMembers = (group: string) => this.#members.of(group);
    return {
      policies: this.#policies,
      endpoints: this.#endpoints(),
      remoteMembers,
      problem: this.#filter.status.problem?.message,
    };
  }

  #input(): FilterInput {
    const { view } = this.#options.dataplane;
    this.#members.next();
    return {
      policies: this.#policies,
      networks: [...view.networks.values()].map(({ name, labels, pools, backend }) => ({
        name,
        labels,
        hasSegment: hasSegment({ backend }),
        pools: pools.map(({ cidr }) => cidr),
      })),
      endpoints: this.#endpoints(),
      remoteMembers: (group) => this.#members.of(group),
    };
  }

  #endpoints(): readonly PolicyEndpoint[] {
    const arriving = new Map<string, readonly Ip[]>();
    const endpoints = this.#options.dataplane.endpoints.list().flatMap((endpoint) => {
      const { request, phase } = endpoint;
      const network = this.#options.dataplane.view.networks.get(request.network);
      const port = network && hasSegment(network) && hostInterfaceName(request.containerId, request.ifname);
      // A routed endpoint without a verdict is closed. A port needs its verdict until it has left the bridge.
      if (phase === "detaching" && !port) return [];
      const key = `${request.containerId}/${request.ifname}`;
      const reserved = phase === "attaching" ? this.#arriving.get(key) : undefined;
      if (reserved) arriving.set(key, reserved);
      const ips = phase === "attaching" ? (reserved ?? []) : endpoint.addresses.map(({ ip }) => ip);
      const labels = this.#labelsOf(endpoint);
      return [
        { network: request.network, networkLabels: network?.labels, ips, labels, ...(port && { port }) },
      ];
    });
    this.#arriving = arriving;
    return endpoints;
  }

  /** The node itself, with each address that its programs send from. */
  #nodeEndpoint(): PolicyEndpoint {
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

  #labelsOf({ request }: Endpoint): PolicyEndpoint["labels"] {
    if (request.origin.plugin === "docker") return this.#options.labels.of(request.containerId);
    return request.labels ?? noLabels;
  }

  #publish(): void {
    const { peers, labels, dataplane } = this.#options;
    const present = new Set(dataplane.endpoints.list().map(({ request }) => request.containerId));
    labels.forget(labels.ids().filter((id) => !present.has(id)));
    peers.set(
      [...this.#endpoints(), this.#nodeEndpoint()].flatMap((endpoint) =>
        groupsOf(this.#groups, endpoint).flatMap((group) => endpoint.ips.map((ip) => [group, ip] as const)),
      ),
    );
  }
}
