/** The peers in the store. Runs on servers. */
import { FabricError } from "../base/errors/index.ts";
import { KeyedQueue } from "../base/queue/index.ts";
import { again, putRecord, retry, type Store, type StoreItem } from "../store/index.ts";
import { bgpLimits } from "./limits.ts";
import {
  type BgpPeer,
  type BgpPeerChange,
  type BgpPeerSpec,
  bgpPeersPrefix,
  canMeet,
  defineBgpPeer,
} from "./peer.ts";

const attemptsMax = 3;

export class BgpPeerStore {
  readonly #store: Store;
  /** One at a time, so that each is checked against the previous one. */
  readonly #writes = new KeyedQueue();
  readonly #nodeName: (nameOrId: string) => string;

  /** `nodeName` returns the name of a node that is given by its id or in another case. */
  constructor(store: Store, nodeName = (nameOrId: string) => nameOrId) {
    this.#nodeName = nodeName;
    this.#store = store;
  }

  async list(): Promise<readonly BgpPeer[]> {
    const { items } = await this.#store.range(bgpPeersPrefix, { limit: bgpLimits.peersMax });
    return items.map(decode);
  }

  /** @throws BGP_PEER_INVALID, BGP_PEER_EXISTS, BGP_LIMIT */
  async add(spec: BgpPeerSpec): Promise<BgpPeer> {
    return this.#write(spec.name, (current, others) => {
      const peer = this.#define(spec);
      assertNoDuplicate(peer, others);
      if (!current) return peer;
      throw new FabricError(
        "BGP_PEER_EXISTS",
        `add BGP peer "${peer.name}": the name is already in use; choose another name, or use \`heddle bgp peer update\``,
        { details: { name: peer.name } },
      );
    });
  }

  /** Changes a peer with one write, so no node is ever without it. @throws BGP_PEER_NOT_FOUND, BGP_PEER_INVALID, BGP_PEER_EXISTS */
  async update(name: string, change: BgpPeerChange): Promise<BgpPeer> {
    return this.#write(name, (current, others) => {
      if (!current) throw notFound("update", name);
      const { password, ...rest } = { ...current, ...change };
      const peer = this.#define({ ...rest, ...(typeof password === "string" && { password }) });
      assertNoDuplicate(peer, others);
      return peer;
    });
  }

  /**
   * Creates or changes a peer of a declaration, whose plan has checked the final state for duplicates. On the way there,
   * a node may have two peers at one address; `peeringsOf` gives it one session. @throws BGP_PEER_INVALID, BGP_LIMIT
   */
  async put(spec: BgpPeerSpec): Promise<BgpPeer> {
    return this.#write(spec.name, () => this.#define(spec));
  }

  /** @throws BGP_PEER_NOT_FOUND */
  async remove(name: string): Promise<void> {
    const key = `${bgpPeersPrefix}${name}`;
    const { succeeded } = await this.#store.txn({
      compare: [{ key, exists: true }],
      success: [{ op: "delete", key }],
    });
    if (!succeeded) throw notFound("remove", name);
  }

  #define(spec: BgpPeerSpec): BgpPeer {
    return defineBgpPeer({ ...spec, ...(spec.nodes && { nodes: spec.nodes.map(this.#nodeName) }) });
  }

  /** Calls `decide` again if another server has written the peer meanwhile. */
  #write(
    name: string,
    decide: (current: BgpPeer | undefined, others: readonly BgpPeer[]) => BgpPeer,
  ): Promise<BgpPeer> {
    const key = `${bgpPeersPrefix}${name}`;
    const error = () =>
      new FabricError("BGP_PEER_EXISTS", `write BGP peer "${name}": another server keeps changing it; retry`);
    return this.#writes.run("", () =>
      retry({ attemptsMax, error }, async () => {
        const { items } = await this.#store.range(bgpPeersPrefix, { limit: bgpLimits.peersMax });
        const current = items.find((item) => item.key === key);
        const peer = decide(current && decode(current), items.map(decode));
        if (!current && items.length >= bgpLimits.peersMax) {
          throw new FabricError(
            "BGP_LIMIT",
            `add BGP peer "${name}": the maximum of ${bgpLimits.peersMax} peers is reached; remove one`,
            { details: { limit: "peersMax", value: bgpLimits.peersMax } },
          );
        }
        const { succeeded } = await this.#store.txn({
          compare: [current ? { key, modRevision: current.modRevision } : { key, exists: false }],
          success: [putRecord(key, peer)],
        });
        return succeeded ? peer : again;
      }),
    );
  }
}

function notFound(verb: string, name: string): FabricError {
  return new FabricError(
    "BGP_PEER_NOT_FOUND",
    `${verb} BGP peer ${JSON.stringify(name)}: there is none of that name; \`heddle bgp peer ls\` lists them`,
    { details: { name } },
  );
}

/** @throws BGP_PEER_EXISTS if a node would have two peers at one address */
export function assertNoDuplicate(peer: BgpPeer, others: readonly BgpPeer[]): void {
  const duplicate = others.find(
    (other) => other.name !== peer.name && other.address === peer.address && canMeet(other, peer),
  );
  if (duplicate) {
    throw new FabricError(
      "BGP_PEER_EXISTS",
      `define BGP peer "${peer.name}": ${peer.address ?? "a mesh"} is already peer "${duplicate.name}" of the same nodes; remove that one, or give each its own nodes or zones`,
      { details: { name: peer.name, other: duplicate.name } },
    );
  }
}

function decode({ value }: StoreItem): BgpPeer {
  return JSON.parse(new TextDecoder().decode(value)) as BgpPeer;
}
