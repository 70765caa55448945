/** The peers in the store. Runs on servers. */
import { FabricError } from "../base/errors/index.ts";
import { KeyedQueue } from "../base/queue/index.ts";
import type { Store, StoreItem } from "../store/index.ts";
import { bgpLimits } from "./limits.ts";
import { type BgpPeer, type BgpPeerSpec, canMeet, definePeer, peersPrefix } from "./peer.ts";

export class PeerStore {
  readonly #store: Store;
  /** One at a time, so that each is checked against the previous one. */
  readonly #additions = new KeyedQueue();
  readonly #nodeName: (nameOrId: string) => string;

  /** `nodeName` returns the name of a node that is given by its id or in another case. */
  constructor(store: Store, nodeName = (name: string) => name) {
    this.#nodeName = nodeName;
    this.#store = store;
  }

  async list(): Promise<readonly BgpPeer[]> {
    const { items } = await this.#store.range(peersPrefix, { limit: bgpLimits.peersMax });
    return items.map(decode);
  }

  /** @throws BGP_PEER_INVALID, BGP_PEER_EXISTS, BGP_LIMIT */
  add(spec: BgpPeerSpec): Promise<BgpPeer> {
    return this.#additions.run("", () => this.#add(spec));
  }

  async #add(spec: BgpPeerSpec): Promise<BgpPeer> {
    const peer = definePeer({ ...spec, ...(spec.nodes && { nodes: spec.nodes.map(this.#nodeName) }) });
    const others = await this.list();
    if (others.length >= bgpLimits.peersMax) {
      throw new FabricError(
        "BGP_LIMIT",
        `add BGP peer "${peer.name}": the maximum of ${bgpLimits.peersMax} peers is reached; remove one`,
        { details: { limit: "peersMax", value: bgpLimits.peersMax } },
      );
    }
    assertNoDuplicate(peer, others);
    const key = `${peersPrefix}${peer.name}`;
    const value = new TextEncoder().encode(JSON.stringify(peer));
    const { succeeded } = await this.#store.txn({
      compare: [{ key, exists: false }],
      success: [{ op: "put", key, value }],
    });
    if (succeeded) return peer;
    throw new FabricError(
      "BGP_PEER_EXISTS",
      `add BGP peer "${peer.name}": the name is already in use; choose another name or remove that peer`,
      { details: { name: peer.name } },
    );
  }

  /** @throws BGP_PEER_NOT_FOUND */
  async remove(name: string): Promise<void> {
    const key = `${peersPrefix}${name}`;
    const { succeeded } = await this.#store.txn({
      compare: [{ key, exists: true }],
      success: [{ op: "delete", key }],
    });
    if (succeeded) return;
    throw new FabricError(
      "BGP_PEER_NOT_FOUND",
      `remove BGP peer ${JSON.stringify(name)}: there is none of that name; \`heddle bgp peer ls\` lists them`,
      { details: { name } },
    );
  }
}

/** @throws BGP_PEER_EXISTS if a node would have two peers at one address */
export function assertNoDuplicate(peer: BgpPeer, others: readonly BgpPeer[]): void {
  const duplicate = others.find(
    (other) => other.name !== peer.name && other.address === peer.address && canMeet(other, peer),
  );
  if (duplicate) {
    throw new FabricError(
      "BGP_PEER_EXISTS",
      `add BGP peer "${peer.name}": ${peer.address ?? "a mesh"} is already peer "${duplicate.name}" of the same nodes; remove that one, or give each its own nodes or zones`,
      { details: { name: peer.name, other: duplicate.name } },
    );
  }
}

function decode({ value }: StoreItem): BgpPeer {
  return JSON.parse(new TextDecoder().decode(value)) as BgpPeer;
}
