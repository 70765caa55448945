/**
 * The networks in which a policy admits this node, but not everybody. A host that uses the node as its gateway to service
 * addresses must not get the node's address there. Nodes do not replicate labels, so the whole network counts.
 */
import { cidrContains, cidrPrefix, familyOf, type Ip } from "../../../../base/addr/index.ts";
import type { FabricSelf } from "../../../../overlay/index.ts";
import {
  defaultPodNetwork,
  isOfCluster,
  type NetworkPolicy,
  type PolicyPeer,
  selectsNodes,
} from "../../../../policy/index.ts";

export class GuardedNetworks {
  readonly #policies: readonly NetworkPolicy[];
  #known: { readonly sources: string; readonly names: ReadonlySet<string> } | undefined;

  constructor(policies: readonly NetworkPolicy[]) {
    this.#policies = policies;
  }

  /** Reads the policies only when the node's addresses have changed. */
  of({ underlay, fabric = [] }: Pick<FabricSelf, "underlay" | "fabric">): ReadonlySet<string> {
    const sources = [...fabric, ...underlay.filter((ip) => !fabric.map(familyOf).includes(familyOf(ip)))];
    if (this.#known?.sources !== sources.join()) {
      const guarding = this.#policies.filter(
        ({ ingress = [], isAudit }) =>
          !isAudit && ingress.some(({ peers }) => peers.some((peer) => prefersNode(peer, sources))),
      );
      const names = guarding.map((policy) => (isOfCluster(policy) ? defaultPodNetwork : policy.network));
      this.#known = { sources: sources.join(), names: new Set(names) };
    }
    return this.#known.names;
  }
}

/** A peer without a selector of endpoints stands for whole pools, which contain the addresses of nodes. */
function prefersNode(peer: PolicyPeer, sources: readonly Ip[]): boolean {
  if (peer.kind === "pods" || peer.kind === "names") return false;
  if (peer.kind === "endpoints") return peer.endpoints.length === 0 || selectsNodes(peer);
  const isEverybody = cidrPrefix(peer.cidr) === 0 && peer.except.length === 0;
  const admits = (ip: Ip) =>
    cidrContains(peer.cidr, ip) && !peer.except.some((cidr) => cidrContains(cidr, ip));
  return !isEverybody && sources.some(admits);
}
