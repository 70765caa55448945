/**
 * Decides when a node switches to the policies and labels that it has received. It switches to all of them at once, when
 * it knows the members of every group that they need here, and at the latest after `policyChangeWaitMs`. Until then it
 * enforces the previous policies, with the previous labels of networks and pods. Endpoints come and go meanwhile.
 *
 * Cost: one look at each endpoint per change, and one search of its policies if those or its labels have changed.
 */
import { isDeepStrictEqual } from "node:util";
import type { Ip } from "../../../base/addr/index.ts";
import type { Clock, Timer } from "../../../base/clock/index.ts";
import type { FabricView } from "../../../daemon/agent/index.ts";
import {
  groupIdsOf,
  labelSetsOf,
  type NetworkPolicy,
  type Pod,
  SelectorIndex,
  scopeOf,
  selects,
} from "../../../policy/index.ts";
import type { PolicyEndpoint } from "../kernel/filter-input.ts";
import type { FabricPolicies } from "./fabric-policies.ts";
import { policyChangeLimits } from "./limits.ts";

/** Everything whose change can give an endpoint other rules. */
export interface PolicyState {
  readonly policies: FabricPolicies;
  readonly networks: FabricView["networks"];
  readonly endpoints: readonly PolicyEndpoint[];
  readonly hasClusterPolicies: boolean;
}

export interface PolicyRolloutOptions {
  readonly clock: Clock;
  /** Subscribes to these groups instead of those of the previous call. Returns whether all their members are known. */
  readonly prepare: (groups: ReadonlySet<string>) => boolean;
  /** Called when a state has come into force. */
  readonly onSwitch: () => void;
}

interface Waiting {
  readonly state: PolicyState;
  readonly groups: ReadonlySet<string>;
  readonly deadline: Timer;
}

const noGroups: ReadonlySet<string> = new Set();

export class PolicyRollout {
  readonly #options: PolicyRolloutOptions;
  #enforced: PolicyState | undefined;
  #pods: ReadonlyMap<Ip, Pod> = new Map();
  #waiting: Waiting | undefined;
  readonly #views = new WeakMap<FabricView, FabricView>();

  constructor(options: PolicyRolloutOptions) {
    this.#options = options;
  }

  get policies(): FabricPolicies | undefined {
    return this.#enforced?.policies;
  }

  get isWaiting(): boolean {
    return this.#waiting !== undefined;
  }

  /** Puts a state into force without waiting. */
  enforce(state: PolicyState): void {
    const isSwitch = this.isWaiting || state.policies !== this.#enforced?.policies;
    this.close();
    this.#enforced = state;
    this.#pods = podsOf(state.endpoints);
    this.#options.prepare(noGroups);
    if (isSwitch) this.#options.onSwitch();
  }

  receive(state: PolicyState): void {
    const { clock, prepare } = this.#options;
    const present = podsOf(state.endpoints);
    // A later pod with the same address must not inherit the labels.
    this.#pods = new Map([...present].map(([ip, pod]) => [ip, this.#pods.get(ip) ?? pod]));
    const groups = this.#differs(state, present) ? neededGroups(state) : noGroups;
    if (prepare(groups)) {
      this.enforce(state);
      return;
    }
    const deadline =
      this.#waiting?.deadline ??
      clock.setTimer(policyChangeLimits.policyChangeWaitMs, () => {
        if (this.#waiting) this.enforce(this.#waiting.state);
      });
    this.#waiting = { state, groups, deadline };
  }

  /** Call it when more members may be known. */
  review(): void {
    if (this.#waiting && this.#options.prepare(this.#waiting.groups)) this.enforce(this.#waiting.state);
  }

  /** Whether a waiting policy may select this endpoint. */
  concerns(endpoint: PolicyEndpoint): boolean {
    if (!this.#waiting) return false;
    if (endpoint.pod && !this.#enforced?.hasClusterPolicies) return true;
    const enforced = new Set(this.#enforced?.policies.all);
    return this.#waiting.state.policies.all.some(
      (policy) =>
        !enforced.has(policy) &&
        (selects(policy, endpoint) || (!endpoint.labels && policy.network === endpoint.network)),
    );
  }

  /** Returns the current endpoints with the labels that are in force. A pod's new labels are visible before `receive`. */
  endpoints(current: readonly PolicyEndpoint[]): readonly PolicyEndpoint[] {
    const enforced = this.#enforced;
    if (!enforced || (!this.#waiting && this.#pods.size === 0)) return current;
    return current.map((endpoint) => {
      const network = this.#waiting && enforced.networks.get(endpoint.network);
      const listed = network ? { ...endpoint, networkLabels: network.labels } : endpoint;
      const [ip] = endpoint.ips;
      if (typeof endpoint.pod !== "object" || !ip) return listed;
      const pod = enforced.hasClusterPolicies ? (this.#pods.get(ip) ?? endpoint.pod) : "unknown";
      return pod === endpoint.pod ? listed : { ...listed, pod };
    });
  }

  /** Returns the current view with the labels of networks that are in force; the same object while both stay. */
  view(current: FabricView): FabricView {
    const enforced = this.#waiting && this.#enforced;
    if (!enforced) return current;
    const known = this.#views.get(current);
    if (known && isSameLabels(known.networks, enforced.networks)) return known;
    const networks = new Map(current.networks);
    for (const [name, { labels = {} }] of enforced.networks) {
      const network = networks.get(name);
      if (network) networks.set(name, { ...network, labels });
    }
    const view = { ...current, networks };
    this.#views.set(current, view);
    return view;
  }

  close(): void {
    this.#waiting?.deadline.cancel();
    this.#waiting = undefined;
  }

  #differs(state: PolicyState, pods: ReadonlyMap<Ip, Pod>): boolean {
    const enforced = this.#enforced;
    return (
      state.policies !== enforced?.policies ||
      !isSameLabels(state.networks, enforced.networks) ||
      pods.entries().some(([ip, pod]) => this.#pods.get(ip) !== pod)
    );
  }
}

function podsOf(endpoints: readonly PolicyEndpoint[]): ReadonlyMap<Ip, Pod> {
  const pods = new Map<Ip, Pod>();
  for (const { ips, pod } of endpoints) if (ips[0] && typeof pod === "object") pods.set(ips[0], pod);
  return pods;
}

/** Compares the networks that both have. */
function isSameLabels(one: PolicyState["networks"], other: PolicyState["networks"]): boolean {
  return (
    one === other ||
    one.values().every(({ name, labels = {} }) => {
      const namesake = other.get(name);
      return !namesake || isDeepStrictEqual(labels, namesake.labels ?? {});
    })
  );
}

/** The policies with groups, by their scope. */
const indexes = new WeakMap<readonly NetworkPolicy[], ReadonlyMap<string, SelectorIndex<NetworkPolicy>>>();

/** Returns the groups of all policies that select one of the endpoints. */
export function neededGroups({
  policies: { all },
  endpoints,
}: Pick<PolicyState, "policies" | "endpoints">): ReadonlySet<string> {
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
  return new Set(selecting.values().flatMap(groupIdsOf));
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
