/**
 * Finds the peer groups and port groups of an endpoint. The result for a pod is kept until the pod or the groups
 * change, so a changed label costs one lookup, whatever the number of pods.
 */
import type { NetworkPolicy } from "./network-policy.ts";
import {
  egressPortsOf,
  groupIdsOf,
  type PeerCandidate,
  type PeerGroup,
  peerGroupsOf,
  portGroupId,
  selectsPeer,
  withoutNetworkLabels,
} from "./peer-group.ts";
import type { Pod } from "./pod.ts";
import { SelectorIndex } from "./selector-index.ts";

export interface PortMembership {
  readonly group: string;
  readonly port: number;
}

const indexes = new WeakMap<readonly NetworkPolicy[], GroupIndex>();
let latest: { readonly ids: string; readonly index: GroupIndex } | undefined;

export class GroupIndex {
  readonly #byId: ReadonlyMap<string, PeerGroup>;
  readonly #selectors = { endpoints: new SelectorIndex<PeerGroup>(), pods: new SelectorIndex<PeerGroup>() };
  /** Ids of the port groups that egress rules name, by `PROTOCOL/NAME`. */
  readonly #ports: ReadonlyMap<string, string>;
  readonly #ofPods = new WeakMap<Pod, readonly string[]>();

  /** Returns the same index for the same list, and for the next list if it names the same groups: an ID is the hash of its group. */
  static of(policies: readonly NetworkPolicy[]): GroupIndex {
    return indexes.getOrInsertComputed(policies, () => {
      const ids = policies.flatMap(groupIdsOf).join();
      if (latest?.ids !== ids) latest = { ids, index: new GroupIndex(policies) };
      return latest.index;
    });
  }

  private constructor(policies: readonly NetworkPolicy[]) {
    this.#byId = new Map(policies.flatMap(peerGroupsOf).map((group) => [group.id, group]));
    for (const group of this.#byId.values())
      this.#selectors[group.peer.kind].add(group.peer.endpoints, group);
    this.#ports = new Map(
      policies.flatMap(egressPortsOf).map((port) => [`${port.protocol}/${port.name}`, portGroupId(port)]),
    );
  }

  group(id: string): PeerGroup | undefined {
    return this.#byId.get(id);
  }

  /** Returns the ids of the peer groups to which an endpoint belongs, or would belong with other labels of its network. */
  groupsOf(endpoint: PeerCandidate, ignoresNetworkLabels = false): readonly string[] {
    const { labels, pod } = endpoint;
    const asContainer = labels
      ? selecting(this.#selectors.endpoints.candidates(labels), endpoint, ignoresNetworkLabels)
      : [];
    if (typeof pod !== "object") return asContainer;
    const asPod = this.#ofPods.get(pod) ?? selecting(this.#selectors.pods.candidates(pod.labels), { pod });
    this.#ofPods.set(pod, asPod);
    return asContainer.length === 0 ? asPod : [...asContainer, ...asPod];
  }

  /** Returns the ports of an endpoint that an egress rule names. */
  portsOf({ pod }: PeerCandidate): readonly PortMembership[] {
    if (typeof pod !== "object" || this.#ports.size === 0) return [];
    return pod.namedPorts.flatMap(({ name, protocol, port }) => {
      const group = this.#ports.get(`${protocol}/${name}`);
      return group === undefined ? [] : [{ group, port }];
    });
  }
}

function selecting(
  groups: readonly PeerGroup[],
  endpoint: PeerCandidate,
  ignoresNetworkLabels = false,
): readonly string[] {
  return groups
    .filter(({ network = "", peer }) =>
      selectsPeer(network, ignoresNetworkLabels ? withoutNetworkLabels(peer) : peer, endpoint),
    )
    .map(({ id }) => id);
}
