/**
 * Applies the fabric's network policies on this node. Policies come with the `fabric` view, labels from the endpoints
 * themselves. An interface is made only after the packet filter has the policies of its endpoint. Changed policies and
 * labels come into force when their peers are known (policy-rollout.ts); all readers see those that are in force.
 *
 * At start, the table of the last run stays in the kernel until the pods and the members of all peer groups are known again.
 */

import type { ComponentStatus } from "../../../api/index.ts";
import type { Ip } from "../../../base/addr/index.ts";
import { type Clock, waitAtMost } from "../../../base/clock/index.ts";
import { detach, guarded } from "../../../base/defects/index.ts";
import { Listeners } from "../../../base/listeners/index.ts";
import type { ControlClient, ViewChange, ViewHandle } from "../../../control/index.ts";
import type { Dataplane } from "../../../daemon/agent/index.ts";
import type { Log, Teardown } from "../../../daemon/process/index.ts";
import { ipamKeys } from "../../../ipam/index.ts";
import type { Kernel } from "../../../kernel/index.ts";
import { type EndpointSpec, hasSegment, type KernelFailure } from "../../../overlay/index.ts";
import type { AttachRequest } from "../../../plugins/index.ts";
import { GroupIndex, type NetworkPolicy } from "../../../policy/index.ts";
import { clusterPoliciesPrefix, networkPoliciesPrefix, nodeKey } from "../../../registry/index.ts";
import { levelKey } from "../../../store/index.ts";
import type { FilterInput, LearnedAddress, PolicyEndpoint } from "../kernel/filter-input.ts";
import { PolicyFilter } from "../kernel/policy-filter.ts";
import { awaitMembers } from "./await-members.ts";
import { type FabricPolicies, readFabricPolicies } from "./fabric-policies.ts";
import { policyChangeLimits } from "./limits.ts";
import type { LabelSource } from "./local-endpoints.ts";
import { LocalEndpoints } from "./local-endpoints.ts";
import type { NodePods, PodSource } from "./node-pods.ts";
import { PeerMembers } from "./peer-members.ts";
import type { PeerRegistrations } from "./peer-registrations.ts";
import { awaitedMembers } from "./policy-component.ts";
import { neededGroups, PolicyRollout } from "./policy-rollout.ts";
import { policyStatus } from "./policy-status.ts";

export interface NodePoliciesOptions {
  readonly node: string;
  readonly kernel: Kernel;
  readonly clock: Clock;
  readonly client: Pick<ControlClient, "subscribe" | "reserveViews" | "state">;
  readonly fabric: ViewHandle;
  readonly dataplane: Dataplane;
  readonly labels: LabelSource;
  readonly pods: NodePods;
  /** Undefined on a node that belongs to no cluster. */
  readonly podSource: PodSource | undefined;
  /** Gives rules by name their addresses. It must have them at the start: the first pass deletes all others. */
  readonly learnedNames: () => NameSource | undefined;
  readonly peers: PeerRegistrations;
  readonly log: Log;
}

/** The addresses that containers got for allowed names (features/egress-names). */
export interface NameSource {
  of(source: Ip): Iterable<LearnedAddress>;
  namesOf(source: Ip, destination: Ip): readonly string[];
}

export type DecisionFacts = Omit<FilterInput, "networks"> & {
  readonly namesOf?: NameSource["namesOf"];
  readonly problem: string | undefined;
};

/** Time that a new pod or a starting agent waits for the labels of pods; afterwards those pods are closed until known. */
export const podWaitMs = 2000;

export class NodePolicies {
  readonly #options: NodePoliciesOptions;
  readonly #filter: PolicyFilter;
  readonly #members: PeerMembers;
  readonly #endpoints: LocalEndpoints;
  readonly #rollout: PolicyRollout;
  /** The endpoints since their last change. A pass for the members of other nodes need not list them again. */
  #listed: readonly PolicyEndpoint[] | undefined;
  /** The policies of the `fabric` view, which may not be in force yet. */
  #received: FabricPolicies = { all: [], unreadable: [] };
  readonly #listeners = new Listeners();
  /** Notified when the labels of an endpoint, the policies of a cluster or the members of a group may have become known. */
  readonly #knownListeners = new Listeners();
  #podsPending: NodeJS.Immediate | undefined;
  #reviewPending: NodeJS.Immediate | undefined;
  #updates = 0;
  #isStarted = false;
  readonly #started = Promise.withResolvers<void>();
  readonly #openedAtMs: number;

  constructor(options: NodePoliciesOptions) {
    const { node, kernel, clock, client, dataplane } = options;
    this.#options = options;
    this.#openedAtMs = clock.monotonicMs();
    this.#members = new PeerMembers({
      node,
      client,
      clock,
      view: () => this.#rollout.view(dataplane.view),
      group: (id) => GroupIndex.of(this.all).group(id),
      onChange: () => this.#membersChanged(),
    });
    this.#rollout = new PolicyRollout({
      clock,
      members: this.#members,
      // The update that follows each change reports a failure.
      load: (change) => this.#filter.switchTo(change).catch(noop),
      onSwitch: () => this.#switched(),
    });
    this.#filter = new PolicyFilter({ kernel, clock, input: () => this.#input() });
    this.#endpoints = new LocalEndpoints({
      ...options,
      isRestricted: (ip) => this.#filter.restricts("ingress", ip) || this.#filter.restricts("egress", ip),
    });
  }

  /**
   * Registers the members of peer groups that are known from the last run. This must happen before the agent connects:
   * the server forgets whatever is missing then, and other nodes would close out containers that run on.
   */
  restore(teardown: Teardown): void {
    const { fabric, dataplane, pods, podSource } = this.#options;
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
    if (!podSource) return;
    pods.source = podSource;
    this.#publish();
  }

  /** Must end before the first endpoint is attached. */
  async start(teardown: Teardown): Promise<void> {
    const { dataplane, labels, pods } = this.#options;
    teardown.add("policies", async () => {
      this.#isStarted = false;
      clearImmediate(this.#podsPending);
      clearImmediate(this.#reviewPending);
      this.#rollout.close();
      await this.#filter.stop();
      this.#members.close();
    });
    pods.source?.start(() => this.#podsChanged());
    await this.#awaitPods(dataplane.endpoints.list().map(({ request }) => request));
    detach(
      "follow the policies",
      this.#options.fabric.whenConfirmed().then(() => this.#knownListeners.notify(), noop),
    );
    await awaitMembers({
      ...this.#options,
      members: this.#members,
      groups: () => neededGroups({ policies: this.#received, endpoints: this.endpoints }),
      whenKnown: (isKnown, timeoutMs) => this.whenKnown(isKnown, timeoutMs),
    });
    this.#publish();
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
    const first = this.#update();
    // Without a policy there is only an old table to remove, for which nobody has to wait.
    if (this.#mayRestrict) await first.catch((error: unknown) => this.#failed(error));
    else first.catch((error: unknown) => this.#failed(error));
  }

  get all(): readonly NetworkPolicy[] {
    return (this.#rollout.policies ?? this.#received).all;
  }

  get unreadable() {
    return this.#received.unreadable;
  }

  /** The endpoints of this node. The list is a new object whenever they or the policies may have changed. */
  get endpoints(): readonly PolicyEndpoint[] {
    this.#listed ??= this.#list();
    return this.#listed;
  }

  get filter(): Pick<PolicyFilter, "learn" | "forget" | "status" | "onRepaired"> {
    return this.#filter;
  }

  /** The policies that refuse packets, by the mark of those packets. */
  get refusals(): PolicyFilter["refusals"] {
    return this.#filter.refusals;
  }

  get refusedPolicies(): PolicyFilter["refusedPolicies"] {
    return this.#filter.refusedPolicies;
  }

  get recordingProblem(): KernelFailure | undefined {
    return this.#filter.status.recordingProblem;
  }

  /** Calls the listener when `all` has changed. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void {
    return this.#listeners.add(listener);
  }

  /** Resolves when the packet filter has the current peers, or has failed to load them. */
  async applied(): Promise<void> {
    await this.#started.promise;
    this.#listed = undefined;
    await this.#filter.pass().catch(noop);
  }

  /** Describes the endpoint with this address, also while it is being detached. */
  endpointAt(ip: Ip): ReturnType<LocalEndpoints["at"]> {
    return this.#endpoints.at(ip);
  }

  /** Returns the facts that explain a decision about one of its endpoints. */
  facts(): DecisionFacts {
    const names = this.#options.learnedNames();
    const namesOf = (source: Ip, destination: Ip) => names?.namesOf(source, destination) ?? [];
    return { ...this.#facts(), namesOf, problem: this.#filter.status.problem?.message };
  }

  /** The rows `policies` and `bridge filter`; none while there is nothing to enforce. */
  components(): Promise<readonly ComponentStatus[]> {
    return policyStatus({
      ...this.#options,
      filter: this.#filter,
      policies: this.#rollout.policies ?? this.#received,
      endpoints: this.#mayRestrict ? this.#list() : [],
      members: { ...this.#members.lacking(), isWaiting: this.#rollout.isWaiting },
      hasClusterPolicies: this.#endpoints.hasClusterPolicies,
      runningMs: this.#options.clock.monotonicMs() - this.#openedAtMs,
    });
  }

  /** Returns in words what the policies still wait for; undefined when all that this node has received is in force. */
  pending(): string | undefined {
    if (!this.#isStarted) return "the agent has yet to load the network policies";
    const { problem } = this.#filter.status;
    if (problem) return `the packet filter is not up to date: ${problem.message}`;
    if (this.#podsPending) return "the labels of pods have yet to be evaluated";
    const own = this.#options.peers.pending();
    if (own) return own;
    if (this.#rollout.isWaiting || this.#members.isLearning) return awaitedMembers(this.#members.lacking());
    return this.#updates > 0 ? "the rules of network policies are not in the kernel yet" : undefined;
  }

  /**
   * Resolves when the packet filter has the policies of a new endpoint; otherwise its interface would stay closed, and that
   * of a pod would be open.
   */
  async admit(spec: EndpointSpec): Promise<void> {
    if (!this.#mayRestrict) return;
    const request = this.#options.dataplane.endpoints.get(spec)?.request;
    if (request) await this.#awaitPods([request]);
    this.#endpoints.arrives(spec);
    const endpoint =
      this.#rollout.isWaiting && this.#endpoints.list().find(({ ips }) => ips[0] === spec.addresses[0]);
    // A container that starts after its policy was applied must not be open meanwhile.
    if (endpoint && this.#rollout.concerns(endpoint)) {
      await this.#rollout.loaded(endpoint.network);
      await this.whenKnown(() => !this.#rollout.concerns(endpoint), policyChangeLimits.newContainerWaitMs);
    }
    this.#listed = undefined;
    await this.#filter.admit(spec.addresses);
  }

  /** Resolves when a condition on the labels of endpoints holds, or after the time. */
  async whenKnown(isKnown: () => boolean, timeoutMs: number): Promise<void> {
    if (isKnown()) return;
    const known = Promise.withResolvers<void>();
    const unsubscribe = this.#knownListeners.add(() => isKnown() && known.resolve());
    await waitAtMost(this.#options.clock, timeoutMs, known.promise);
    unsubscribe();
  }

  get #mayRestrict(): boolean {
    return this.all.length + this.#received.all.length > 0 || this.#options.pods.source !== undefined;
  }

  /** A closed pod would lose its first packets, and many programs do not try again. */
  #awaitPods(requests: readonly AttachRequest[]): Promise<void> {
    return this.whenKnown(() => !requests.some((each) => this.#endpoints.isUnknownPod(each)), podWaitMs);
  }

  #follow({ puts, deletes }: ViewChange): void {
    const keys = [...puts.keys(), ...deletes];
    const hasPolicy = keys.some(
      (key) => key.startsWith(networkPoliciesPrefix) || key.startsWith(clusterPoliciesPrefix),
    );
    if (hasPolicy) this.#read();
    // Labels of networks, the fabric's level and the node's own record also decide who belongs to a group.
    const own = nodeKey(this.#options.node);
    this.#listed = undefined;
    if (hasPolicy || keys.some((key) => key === own || key === levelKey || key.startsWith(ipamKeys.networks)))
      this.#publish();
    this.#changed();
    if (hasPolicy) this.#knownListeners.notify();
  }

  /** A watch delivers changes in bursts, which get one pass. */
  #podsChanged(): void {
    this.#podsPending ??= setImmediate(
      guarded("update the policies", () => {
        this.#podsPending = undefined;
        this.#endpointsChanged();
      }),
    );
  }

  #endpointsChanged(): void {
    this.#listed = undefined;
    // Each step below visits all endpoints.
    if (!this.#mayRestrict && this.#options.labels.ids().length === 0) return;
    this.#publish();
    this.#changed();
    this.#knownListeners.notify();
  }

  #membersChanged(): void {
    this.#changed();
    if (this.#isStarted && !this.#rollout.isWaiting) return;
    // Thousands of groups may arrive in one turn.
    this.#reviewPending ??= setImmediate(
      guarded("update the policies", () => {
        this.#reviewPending = undefined;
        this.#rollout.review();
        this.#knownListeners.notify();
      }),
    );
  }

  #switched(): void {
    this.#listed = undefined;
    this.#listeners.notify();
    this.#changed();
    this.#knownListeners.notify();
  }

  #changed(): void {
    if (this.#isStarted) this.#update().catch((error: unknown) => this.#failed(error));
  }

  #update(): Promise<void> {
    this.#updates++;
    return this.#filter.update().finally(() => this.#updates--);
  }

  #failed(error: unknown): void {
    this.#options.log.error({ error }, "apply network policies");
  }

  #read(): void {
    this.#received = readFabricPolicies(this.#options.fabric.items);
  }

  #list(): readonly PolicyEndpoint[] {
    return this.#rollout.endpoints(this.#endpoints.list());
  }

  #facts(endpoints = this.#list()): Omit<FilterInput, "networks"> {
    return {
      policies: this.all,
      endpoints,
      remoteMembers: (group) => this.#members.of(group),
      remotePorts: (group) => this.#members.portsOf(group),
    };
  }

  #input(): FilterInput {
    const view = this.#rollout.view(this.#options.dataplane.view);
    const names = this.#options.learnedNames();
    this.#members.next();
    return {
      ...this.#facts(this.#listed),
      learned: (source) => names?.of(source) ?? [],
      networks: [...view.networks.values()].map(({ name, labels, pools, backend }) => ({
        name,
        tenant: view.tenancy.ofNetwork(name),
        labels,
        hasSegment: hasSegment({ backend }),
        pools: pools.map(({ cidr }) => cidr),
      })),
    };
  }

  /** Publishes the memberships for the received policies and labels, and puts those into force as soon as possible. */
  #publish(): void {
    const { peers, dataplane, client } = this.#options;
    this.#endpoints.prune();
    const endpoints = this.#endpoints.list();
    const { view } = dataplane;
    client.reserveViews(view.tenants.size);
    peers.set({ policies: this.#received.all, endpoints: [...endpoints, this.#endpoints.node()], view });
    const { hasClusterPolicies } = this.#endpoints;
    const state = { policies: this.#received, networks: view.networks, endpoints, hasClusterPolicies };
    if (this.#isStarted) this.#rollout.receive(state);
    else this.#rollout.enforce(state);
    this.#listed = this.#rollout.endpoints(endpoints);
  }
}

function noop(): void {}
