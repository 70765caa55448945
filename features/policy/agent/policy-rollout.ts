/**
 * Decides when a node switches to the policies and labels that it has received. It switches to all of one change at once,
 * when it knows the members of every group that the change's owners need here, and at the latest after `policyChangeWaitMs`.
 * Until then these owners keep their previous policies and labels. Endpoints come and go meanwhile.
 *
 * Always holds:
 * - Waiting changes that can decide about the same connection are one change. Other changes do not wait for each other.
 * - New labels of a network wait together with each policy, in force or received, whose peers they change.
 * - A change waits until the kernel has every earlier one of that kind. So none overtakes another, and a tenant that keeps editing
 *   a large policy cannot hold up a change that it shares with others.
 *
 * Cost: one look at each endpoint per change, and one search of its policies while a change waits.
 */
import type { Clock, Timer } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import type { FabricView } from "../../../daemon/agent/index.ts";
import {
  groupIdsOf,
  labelSetsOf,
  type NetworkPolicy,
  SelectorIndex,
  scopeOf,
  selects,
} from "../../../policy/index.ts";
import type { JointChange, Owner, PolicyEndpoint } from "../kernel/filter-input.ts";
import type { FabricPolicies } from "./fabric-policies.ts";
import { policyChangeLimits } from "./limits.ts";
import type { PeerMembers } from "./peer-members.ts";
import {
  changeBetween,
  type Extent,
  heldBack,
  overlap,
  ownerOf,
  ownersPerRelabelling,
  type PolicyState,
  podsOf,
  withLabels,
  withPods,
} from "./policy-state.ts";

export interface PolicyRolloutOptions {
  readonly clock: Clock;
  readonly members: Pick<PeerMembers, "prepare" | "isKnown">;
  /** Called when a change has come into force. Resolves when the kernel has it, or has failed to load it. */
  readonly load: (change: JointChange) => Promise<void>;
  /** Called when other policies have come into force, or a change that had to wait. */
  readonly onSwitch: () => void;
}

interface Waiting {
  owners: Extent["owners"];
  directions: Extent["directions"];
  groups: ReadonlySet<string>;
  /** Undefined when it has passed. */
  deadline: Timer | undefined;
}

export class PolicyRollout {
  readonly #options: PolicyRolloutOptions;
  #states: { readonly received: PolicyState; readonly enforced: PolicyState } | undefined;
  /** The oldest first. */
  readonly #waiting = new Set<Waiting>();
  readonly #loading = new Map<Extent, Promise<void>>();
  #view: { readonly of: FabricView; readonly labelled: object; readonly view: FabricView } | undefined;

  constructor(options: PolicyRolloutOptions) {
    this.#options = options;
  }

  get policies(): FabricPolicies | undefined {
    return this.#states?.enforced.policies;
  }

  get isWaiting(): boolean {
    return this.#waiting.size > 0;
  }

  /** Puts a state into force before the first pass of the filter. */
  enforce(state: PolicyState): void {
    const isSwitch = state.policies !== this.policies;
    this.#states = { received: state, enforced: state };
    this.#prepare();
    if (isSwitch) this.#options.onSwitch();
  }

  receive(received: PolicyState): void {
    const before = this.#states ?? { received, enforced: received };
    const { policies } = this;
    const { owners, directions } = changeBetween(before.received, received);
    if (owners.size > 0)
      for (const each of [owners, ...ownersPerRelabelling(before.enforced, received)])
        this.#await({ owners: each, directions });
    this.#states = { received, enforced: heldBack(received, before.enforced, this.#heldOwners()) };
    const needing = this.isWaiting ? selectingPolicies(received) : [];
    const byOwner = Map.groupBy(needing, ({ network }) => ownerOf(received, network));
    for (const waiting of this.#waiting)
      waiting.groups = new Set(
        [...waiting.owners].flatMap((owner) => byOwner.get(owner)?.flatMap(groupIdsOf) ?? []),
      );
    this.#prepare();
    this.#switch();
    if (policies !== this.policies) this.#options.onSwitch();
  }

  /** Call it when more members may be known. */
  review(): void {
    if (this.#switch()) this.#options.onSwitch();
  }

  /** Whether a waiting policy may select this endpoint. */
  concerns(endpoint: PolicyEndpoint): boolean {
    if (!this.isWaiting || !this.#states) return false;
    const { received, enforced } = this.#states;
    if (endpoint.pod && !enforced.hasClusterPolicies && this.#heldOwners().has(undefined)) return true;
    const inForce = new Set(enforced.policies.all);
    return received.policies.all.some(
      (policy) =>
        !inForce.has(policy) &&
        (selects(policy, endpoint) || (!endpoint.labels && policy.network === endpoint.network)),
    );
  }

  /** Resolves when the kernel has the changes that precede the waiting one of this network's owner. */
  async loaded(network: string): Promise<void> {
    const owner = this.#states && ownerOf(this.#states.received, network);
    const waiting = this.#waiting.values().find(({ owners }) => owners.has(owner));
    if (waiting) await Promise.all(this.#loadsBefore(waiting));
  }

  /** Returns the current endpoints with the labels that are in force. A pod's new labels are visible before `receive`. */
  endpoints(current: readonly PolicyEndpoint[]): readonly PolicyEndpoint[] {
    if (!this.#states) return current;
    const { enforced } = this.#states;
    const listed = withPods(current, podsOf(enforced));
    if (!this.isWaiting) return listed;
    return listed.map((endpoint) => {
      const network = enforced.networks.get(endpoint.network);
      return {
        ...endpoint,
        ...(network && { networkLabels: network.labels }),
        ...(endpoint.pod && !enforced.hasClusterPolicies && { pod: "unknown" as const }),
      };
    });
  }

  /** Returns the current view with the labels of networks that are in force; the same object while both stay. */
  view(current: FabricView): FabricView {
    const labelled = this.isWaiting && this.#states?.enforced.networks;
    if (!labelled || labelled === current.networks) return current;
    if (this.#view?.of !== current || this.#view.labelled !== labelled)
      this.#view = {
        of: current,
        labelled,
        view: { ...current, networks: withLabels(current.networks, labelled) },
      };
    return this.#view.view;
  }

  close(): void {
    for (const { deadline } of this.#waiting) deadline?.cancel();
    this.#waiting.clear();
  }

  /** A change that joins earlier ones gets the deadline of the oldest. */
  #await(change: Extent): void {
    const [oldest, ...others] = [...this.#waiting].filter((each) => overlap(each, change));
    const waiting: Waiting = oldest ?? {
      ...change,
      groups: new Set(),
      deadline: this.#options.clock.setTimer(policyChangeLimits.policyChangeWaitMs, () => {
        waiting.deadline = undefined;
        this.review();
      }),
    };
    for (const { owners, directions } of [change, ...others]) {
      waiting.owners = waiting.owners.union(owners);
      waiting.directions = waiting.directions.union(directions);
    }
    for (const each of others) this.#end(each);
    this.#waiting.add(waiting);
  }

  /** Puts the changes into force that wait for nothing. Returns whether there was one. */
  #switch(): boolean {
    const { size } = this.#waiting;
    const isLoading = (change: Extent) => this.#loadsBefore(change).length > 0;
    for (const waiting of this.#waiting) {
      if (!this.#states || isLoading(waiting)) continue;
      if (waiting.deadline && !this.#options.members.isKnown(waiting.groups)) continue;
      const { received, enforced } = this.#states;
      const next = heldBack(received, enforced, this.#heldOwners().difference(waiting.owners));
      // A pod may have started in another owner's network meanwhile.
      const change = changeBetween(enforced, next);
      if (isLoading(change)) continue;
      this.#end(waiting);
      this.#states = { received, enforced: next };
      const loaded = this.#options.load(change).finally(() => {
        this.#loading.delete(change);
        this.review();
      });
      this.#loading.set(change, loaded);
      detach("load a change of policies", loaded);
    }
    if (this.#waiting.size === size) return false;
    this.#prepare();
    return true;
  }

  #loadsBefore(change: Extent): readonly Promise<void>[] {
    return [...this.#loading].flatMap(([earlier, loaded]) => (overlap(earlier, change) ? loaded : []));
  }

  #end(waiting: Waiting): void {
    waiting.deadline?.cancel();
    this.#waiting.delete(waiting);
  }

  #heldOwners(): ReadonlySet<Owner> {
    return new Set(this.#waiting.values().flatMap(({ owners }) => owners));
  }

  #prepare(): void {
    this.#options.members.prepare(new Set(this.#waiting.values().flatMap(({ groups }) => groups)));
  }
}

/** The policies with groups, by their scope. */
const indexes = new WeakMap<readonly NetworkPolicy[], ReadonlyMap<string, SelectorIndex<NetworkPolicy>>>();

type Selectable = Pick<PolicyState, "policies" | "endpoints">;

/** Returns the groups of all policies that select one of the endpoints. */
export function neededGroups(state: Selectable): ReadonlySet<string> {
  return new Set(selectingPolicies(state).values().flatMap(groupIdsOf));
}

/** Leaves out the policies without groups. */
function selectingPolicies({ policies: { all }, endpoints }: Selectable): ReadonlySet<NetworkPolicy> {
  const byScope = indexes.get(all) ?? indexByScope(all);
  indexes.set(all, byScope);
  const selecting = new Set<NetworkPolicy>();
  for (const endpoint of endpoints) {
    const { network, labels, pod } = endpoint;
    const asContainer =
      labels && labelSetsOf(endpoint).flatMap((each) => byScope.get(network)?.candidates(each) ?? []);
    const asPod = typeof pod === "object" ? byScope.get(scopeOf(pod))?.candidates(pod.labels) : undefined;
    for (const policy of [...(asContainer ?? []), ...(asPod ?? [])])
      if (!selecting.has(policy) && selects(policy, endpoint)) selecting.add(policy);
  }
  return selecting;
}

function indexByScope(policies: readonly NetworkPolicy[]): ReadonlyMap<string, SelectorIndex<NetworkPolicy>> {
  const byScope = new Map<string, SelectorIndex<NetworkPolicy>>();
  for (const policy of policies) {
    if (groupIdsOf(policy).length === 0) continue;
    const index = byScope.get(policy.network) ?? new SelectorIndex<NetworkPolicy>();
    byScope.set(policy.network, index);
    index.add(policy.endpoints, policy);
  }
  return byScope;
}
