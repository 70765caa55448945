/**
 * Finds the chains of each endpoint of a node. A policy is compiled when it first selects an endpoint, and the chain of an
 * endpoint is kept until a policy of its scope changes.
 */
import {
  applying,
  isOfCluster,
  type Labels,
  labelSetsOf,
  type NetworkPolicy,
  parseScope,
  SelectorIndex,
  scopeOf,
  usesDomainNames,
} from "../../../policy/index.ts";
import {
  closedChain,
  type EndpointChain,
  endpointChain,
  jointChain,
  openChain,
  resolverChain,
} from "./endpoint-chain.ts";
import type { FilterInput, PolicyEndpoint, PolicyNetwork } from "./filter-input.ts";
import type { Direction } from "./filter-table.ts";
import { type PolicyChain, policyChain } from "./policy-chain.ts";
import type { Selections } from "./selections.ts";

/** Without a chain for a direction, the endpoint is open, or closed by its network's guard. */
export interface Verdict extends Readonly<Partial<Record<Direction, EndpointChain | undefined>>> {
  readonly endpoint: PolicyEndpoint;
  /** For its queries to other resolvers of the node. */
  readonly resolver?: EndpointChain | undefined;
}

export interface Verdicts {
  readonly all: readonly Verdict[];
  readonly networks: readonly PolicyNetwork[];
  /** By network. */
  readonly tenants: ReadonlyMap<string, string | undefined>;
  /** The routed networks with an enforced policy. */
  readonly guarded: Readonly<Record<Direction, ReadonlySet<string>>>;
  /** The scopes with a policy in each mode. */
  readonly enforced: Pick<ReadonlySet<string>, "has">;
  readonly audited: Pick<ReadonlySet<string>, "has">;
  readonly hasEnforcedNetwork: boolean;
}

export function chainsOf({ egress, ingress, resolver }: Verdict): readonly EndpointChain[] {
  const chains: EndpointChain[] = [];
  if (egress && egress !== openChain) chains.push(egress);
  if (ingress && ingress !== openChain) chains.push(ingress);
  if (resolver) chains.push(resolver);
  return chains;
}

/** By the scope of the policies. */
type Prepared = ReadonlyMap<string, Readonly<Record<Direction, SelectedPolicies>>>;

interface SelectedPolicies {
  readonly all: readonly NetworkPolicy[];
  readonly index: SelectorIndex<NetworkPolicy>;
  /** The labels of an endpoint make a difference. */
  readonly selects: boolean;
  /** By the labels of an endpoint, which are the same object in each pass. */
  readonly chains: WeakMap<object, EndpointChain>;
}

const noLabels: Labels = {};

export class EndpointVerdicts {
  readonly #selections: Selections;
  #policies: readonly NetworkPolicy[] | undefined;
  #endpoints: readonly PolicyEndpoint[] | undefined;
  #networks = "";
  #enforced: Prepared = new Map();
  #audited: Prepared = new Map();
  #chains = newChains();
  #verdicts: Verdicts | undefined;
  /** Whether a policy has a rule by name, or limits queries. */
  usesDns = false;

  constructor(selections: Selections) {
    this.#selections = selections;
  }

  /** Undefined when no network has a policy, and no pod of this node is restricted. The same object while nothing changes. */
  of(input: FilterInput): Verdicts | undefined {
    const { policies, endpoints } = input;
    const networks = JSON.stringify(input.networks);
    if (networks !== this.#networks) {
      this.#chains = newChains();
      this.#enforced = this.#audited = new Map();
      this.#policies = undefined;
    }
    if (policies === this.#policies && endpoints === this.#endpoints) return this.#verdicts;
    if (policies !== this.#policies) {
      this.#enforced = prepare(
        policies.filter(({ isAudit }) => !isAudit),
        this.#enforced,
      );
      this.#audited = prepare(
        policies.filter(({ isAudit }) => isAudit),
        this.#audited,
      );
      this.usesDns = policies.some(usesDomainNames);
    }
    this.#verdicts = this.#decide(input);
    this.#networks = networks;
    this.#policies = policies;
    this.#endpoints = endpoints;
    return this.#verdicts;
  }

  #decide({ policies, networks, endpoints }: FilterInput): Verdicts | undefined {
    const all = endpoints.map((endpoint): Verdict => {
      const egress = this.#verdictOf(endpoint, "egress", networks);
      const ingress = this.#verdictOf(endpoint, "ingress", networks);
      const resolver = this.usesDns
        ? (resolverChain(egress) ?? resolverChain(this.#auditOf(endpoint, "egress", networks)))
        : undefined;
      return { endpoint, egress, ingress, resolver };
    });
    if (policies.every(isOfCluster) && all.every((verdict) => chainsOf(verdict).length === 0))
      return undefined;
    // A bridge also carries the packets of other nodes' containers, which have no verdict here.
    const guarded = (direction: Direction) =>
      new Set(
        networks.flatMap(({ name, hasSegment }) =>
          !hasSegment && this.#enforced.get(name)?.[direction].all.length ? name : [],
        ),
      );
    return {
      all,
      networks,
      tenants: new Map(networks.map(({ name, tenant }) => [name, tenant])),
      guarded: { egress: guarded("egress"), ingress: guarded("ingress") },
      enforced: this.#enforced,
      audited: this.#audited,
      hasEnforcedNetwork: this.#enforced.keys().some((scope) => !parseScope(scope)),
    };
  }

  /**
   * Returns undefined for an endpoint that needs no verdict: it is open, or closed by its network's guard. Policies in audit
   * mode count only for an open endpoint: beside an enforced policy they would allow more, and refuse nothing more.
   */
  #verdictOf(
    endpoint: PolicyEndpoint,
    direction: Direction,
    networks: readonly PolicyNetwork[],
  ): EndpointChain | undefined {
    if (endpoint.pod === "unknown") return closedChain;
    const enforced = this.#chainOf(this.#enforced, endpoint, direction, networks);
    if (enforced === "unknown") return endpoint.port === undefined ? undefined : closedChain;
    if (enforced && enforced !== openChain) return enforced;
    return this.#auditOf(endpoint, direction, networks) ?? enforced;
  }

  #auditOf(
    endpoint: PolicyEndpoint,
    direction: Direction,
    networks: readonly PolicyNetwork[],
  ): EndpointChain | undefined {
    if (this.#audited.size === 0) return undefined;
    const chain = this.#chainOf(this.#audited, endpoint, direction, networks);
    return chain === "unknown" || chain === openChain ? undefined : chain;
  }

  /** Returns "unknown" if it depends on labels that are not known yet. */
  #chainOf(
    prepared: Prepared,
    endpoint: PolicyEndpoint,
    direction: Direction,
    networks: readonly PolicyNetwork[],
  ): EndpointChain | "unknown" | undefined {
    const { network, labels, pod } = endpoint;
    if (pod === "unknown") return pod;
    const ofNamespace = pod && prepared.get(scopeOf(pod))?.[direction];
    const asPod = ofNamespace && this.#endpointChain(ofNamespace, pod, direction, networks);
    const ofNetwork = prepared.get(network)?.[direction];
    if (!ofNetwork || ofNetwork.all.length === 0) return asPod;
    if (ofNetwork.selects && labels === undefined) return "unknown";
    const asContainer = this.#endpointChain(ofNetwork, endpoint, direction, networks);
    if (!asPod || asPod === openChain) return asContainer;
    return asContainer === openChain ? asPod : jointChain(asContainer, asPod, direction);
  }

  #endpointChain(
    policies: SelectedPolicies,
    labelled: Pick<PolicyEndpoint, "labels" | "ownLabels" | "memberLabels">,
    direction: Direction,
    networks: readonly PolicyNetwork[],
  ): EndpointChain {
    const key = labelled.memberLabels ?? labelled.ownLabels ?? labelled.labels ?? noLabels;
    const known = policies.chains.get(key);
    if (known) return known;
    const candidates = new Set(labelSetsOf(labelled).flatMap((labels) => policies.index.candidates(labels)));
    // All these policies have one scope.
    const { labels, ownLabels, memberLabels } = labelled;
    const network = policies.all[0]?.network;
    const selecting = applying([...candidates], { network, labels, ownLabels, memberLabels }, direction);
    const made = endpointChain(
      selecting.map((policy) => this.#chain(policy, direction, networks)),
      direction,
    );
    policies.chains.set(key, made);
    return made;
  }

  #chain(policy: NetworkPolicy, direction: Direction, networks: readonly PolicyNetwork[]): PolicyChain {
    const known = this.#chains[direction].get(policy);
    if (known) return known;
    const made = policyChain(policy, direction, networks, (each) => this.#selections.of(each));
    this.#chains[direction].set(policy, made);
    return made;
  }
}

function newChains(): Readonly<Record<Direction, WeakMap<NetworkPolicy, PolicyChain>>> {
  return { ingress: new WeakMap(), egress: new WeakMap() };
}

function prepare(policies: readonly NetworkPolicy[], before: Prepared): Prepared {
  return new Map(
    [...Map.groupBy(policies, ({ network }) => network)].map(([scope, own]) => {
      const of = (direction: Direction) => selected(own, direction, before.get(scope)?.[direction]);
      return [scope, { ingress: of("ingress"), egress: of("egress") }];
    }),
  );
}

function selected(
  policies: readonly NetworkPolicy[],
  direction: Direction,
  before: SelectedPolicies | undefined,
): SelectedPolicies {
  const all = policies.filter((policy) => policy[direction] !== undefined);
  if (before?.all.length === all.length && all.every((policy, i) => policy === before.all[i])) return before;
  const index = new SelectorIndex<NetworkPolicy>();
  for (const policy of all) index.add(policy.endpoints, policy);
  const selects = all.some(({ endpoints }) => endpoints.length > 0);
  return { all, index, selects, chains: new WeakMap() };
}
