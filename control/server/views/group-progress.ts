/**
 * Tells the subscribers of a peer group whether all nodes have registered their members of it. Each node registers a digest
 * of the groups that it has evaluated, after their members. The progress is an item of the members' own view, so it never
 * arrives before them (docs/internals/invariants.md#policy-changes).
 *
 * Always holds: the item exists only while a policy names the group, and meanwhile a node that has reported stays reported.
 *
 * Cost: one look at each node that has not reported yet, per refresh. A complete group is read again only when its
 * members change, or when its last policy goes.
 */
import { type Clock, type Timer, waitAtMost } from "../../../base/clock/index.ts";
import { tenantOfNetworkName } from "../../../base/tenancy/index.ts";
import { groupIdsOf, groupsDigest, isOfCluster, type ListedPolicy, policyOf } from "../../../policy/index.ts";
import {
  evaluatedGroups,
  livenessCheckId,
  type RegistryReads,
  type Topic,
  topicKey,
  unknownAddress,
} from "../../../registry/index.ts";
import { type GroupProgressItem, groupProgressKey } from "../../view-items.ts";
import type { ViewReader } from "./query-view.ts";

/** Time for which changed policies still wait for a node whose agent has stopped, because it may be restarting. */
export const stoppedNodeAwaitedMs = 60_000;
/** Time that a command which changes selectors waits for the running agents to report their members. */
export const groupReportsWaitMs = 3000;
/** Interval at which a waiting group is computed again, because no change announces the end of that time. */
const recheckMs = 5000;
const namedNodesMax = 3;
/** A node that lags by more changes than these counts when it has caught up. */
const digestsMax = 64;

const policiesTopic: Topic = { kind: "networkPolicies" };
const policiesKey = topicKey(policiesTopic);
const reportsTopic: Topic = { kind: "service", name: evaluatedGroups.service };

/**
 * Sent with each GroupProgressItem. Agents may read every item of a service's view as an instance, for
 * their policies and, after a restart, for DNS. These are the fields that they read, of an instance without an address.
 */
const instanceWithoutAddress = {
  node: { name: "", address: unknownAddress },
  service: {
    id: "",
    address: "",
    port: 0,
    tags: [],
    meta: {},
    taggedAddresses: {},
    weights: { passing: 1, warning: 1 },
  },
  checks: [],
} as const;

interface Groups {
  readonly index: number;
  readonly tenants: object;
  readonly ids: ReadonlySet<string>;
  readonly digest: string;
}

export class GroupProgress {
  readonly #registry: RegistryReads;
  readonly #clock: Clock;
  readonly #refresh: (topics: readonly string[]) => void;
  readonly #startedAtMs: number;
  #recheck: Timer | undefined;

  constructor(registry: RegistryReads, clock: Clock, refresh: (topics: readonly string[]) => void) {
    this.#registry = registry;
    this.#clock = clock;
    this.#refresh = refresh;
    this.#startedAtMs = clock.wallMs();
  }

  /** Adds the progress to the view of a group's members. */
  reader(group: string, members: ViewReader): ViewReader {
    /** Nodes that have not reported the group; undefined while no policy names it. */
    let missing: readonly string[] | undefined;
    /** All digests that include the group. Policies may change again before a node has reported. */
    const digests = new Set<string>();
    return () => {
      const { topics, items } = members();
      const { ids, digest } = storedGroups(this.#registry);
      const ignores = (topic: string) =>
        topic === policiesKey &&
        !missing?.length &&
        storedGroups(this.#registry).ids.has(group) === (missing !== undefined);
      if (!ids.has(group)) {
        missing = undefined;
        digests.clear();
        return { topics: [...topics, policiesTopic], items, ignores };
      }
      digests.add(digest);
      missing = (missing ?? this.#registry.nodes().map(({ name }) => name)).filter((node) => {
        const fabric = this.#registry.node(node)?.fabric;
        const known = storedGroups(this.#registry, fabric?.tenant);
        if (!fabric || !known.ids.has(group)) return false;
        return !digests.add(known.digest).has(reportOf(this.#registry, node));
      });
      for (const old of digests)
        if (digests.size > (missing.length > 0 ? digestsMax : 0)) digests.delete(old);
      const awaited: readonly Topic[] = missing.length > 0 ? [reportsTopic, { kind: "nodes" }] : [];
      return {
        topics: [...topics, policiesTopic, ...awaited],
        items: new Map(items).set(groupProgressKey, JSON.stringify(this.#itemOf(missing))),
        ignores,
      };
    };
  }

  #itemOf(missing: readonly string[]): GroupProgressItem {
    const nodes = Map.groupBy(missing, (node) => this.#kindOf(node));
    const named = (kind: "awaited" | "stopped") => nodes.get(kind)?.slice(0, namedNodesMax) ?? [];
    if (nodes.has("awaited"))
      this.#recheck ??= this.#clock.setTimer(recheckMs, () => {
        this.#recheck = undefined;
        this.#refresh([topicKey(reportsTopic)]);
      });
    return {
      ...instanceWithoutAddress,
      awaited: named("awaited"),
      stopped: named("stopped"),
      earlier: [],
    };
  }

  #kindOf(node: string): "awaited" | "stopped" {
    const registry = this.#registry;
    if (registry.isLive(node)) return "awaited";
    const stoppedAtMs = registry.checkOfNode(node, livenessCheckId)?.changedAtMs ?? this.#startedAtMs;
    return this.#clock.wallMs() - stoppedAtMs < stoppedNodeAwaitedMs ? "awaited" : "stopped";
  }
}

/**
 * Resolves when the running agents have reported their members of the stored policies, or after `groupReportsWaitMs`. A
 * command that waits for this returns when its rules have nothing left to wait for.
 */
export async function whenGroupsReported(
  registry: RegistryReads,
  clock: Clock,
  tenant?: string,
): Promise<void> {
  if (storedGroups(registry).ids.size === 0) return;
  const groupsOf = (node: string) => storedGroups(registry, registry.node(node)?.fabric?.tenant);
  let missing = registry
    .nodes()
    // The policies of a tenant do not concern the machines of others.
    .filter(({ fabric }) => fabric && (tenant === undefined || (fabric.tenant ?? tenant) === tenant))
    .map(({ name }) => name)
    .filter((node) => groupsOf(node).ids.size > 0);
  const first = new Map(missing.map((node) => [node, groupsOf(node).digest]));
  const reported = Promise.withResolvers<void>();
  const check = () => {
    missing = missing.filter(
      (node) =>
        registry.isLive(node) && ![first.get(node), groupsOf(node).digest].includes(reportOf(registry, node)),
    );
    if (missing.length === 0) reported.resolve();
  };
  check();
  if (missing.length === 0) return;
  const unsubscribe = registry.onChange(({ topics }) => topics.has(topicKey(reportsTopic)) && check());
  await waitAtMost(clock, groupReportsWaitMs, reported.promise);
  unsubscribe();
}

const knownGroups = new WeakMap<RegistryReads, Map<string | undefined, Groups>>();
const knownIds = new WeakMap<ListedPolicy, readonly string[]>();

/** The node of a tenant does not get the policies of other tenants, and so reports fewer groups. */
function storedGroups(registry: RegistryReads, tenant?: string): Groups {
  const index = registry.indexOf(policiesTopic);
  const { tenants } = registry.acl;
  const byTenant = knownGroups.get(registry) ?? new Map<string | undefined, Groups>();
  const known = byTenant.get(tenant);
  if (known?.index === index && known.tenants === tenants) return known;
  const isKnown = ({ origin, metadata }: ListedPolicy) =>
    !tenant ||
    origin !== undefined ||
    (tenantOfNetworkName(metadata.namespace ?? "", tenants) ?? tenant) === tenant;
  const ids = new Set(
    registry
      .networkPolicies()
      .filter(isKnown)
      .flatMap((listed) => {
        const own = knownIds.get(listed) ?? groupIdsOfListed(listed);
        knownIds.set(listed, own);
        return own;
      }),
  );
  const groups = { index, tenants, ids, digest: groupsDigest(ids) };
  knownGroups.set(registry, byTenant.set(tenant, groups));
  return groups;
}

function reportOf(registry: RegistryReads, node: string): string {
  return evaluatedGroups.of(registry, node) ?? "";
}

/** Agents skip an old stored policy whose network has a colon. */
function groupIdsOfListed(listed: ListedPolicy): readonly string[] {
  const policy = policyOf(listed);
  return isOfCluster(policy) === (listed.origin !== undefined) ? groupIdsOf(policy) : [];
}
