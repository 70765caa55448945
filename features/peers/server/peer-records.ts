/**
 * The records of peers in the store. Runs on servers.
 *
 * Invariants:
 * - One transaction writes a peer, its name and the pins of its addresses.
 * - Each change compares and writes the gateway's own record, so its count is exact.
 * - A gateway's key is created with its first peer and deleted with its last one, and never changes in between.
 */
import { FabricError } from "../../../base/errors/index.ts";
import { formatNumber, shellWord } from "../../../base/text/index.ts";
import { changePins } from "../../../ipam/index.ts";
import { newKeyPair } from "../../../overlay/index.ts";
import { wireguardPeerKeys } from "../../../registry/index.ts";
import {
  again,
  type Change,
  type Operation,
  parseRecord,
  putRecord,
  readAll,
  readKeys,
  retry,
  type Store,
} from "../../../store/index.ts";
import { peerLimits } from "../limits.ts";
import { type GatewaySecret, invalidPeer, type PeerRecord, type PeerSpec } from "../peer.ts";

export interface StoredPeer extends PeerRecord {
  readonly gatewayKey: string;
}

/** The records that one change reads, at one revision. */
interface Place {
  readonly gateway: GatewaySecret | undefined;
  /** For each peer of the change, the stored one that has its public key at this gateway. */
  readonly holders: readonly (PeerRecord | undefined)[];
  readonly areNamesTaken: readonly boolean[];
  readonly compare: NonNullable<Change["compare"]>;
}

/** Each takes up to four of the 128 writes of a transaction. */
export const batchPeersMax = 30;
const attemptsMax = 16;

export class PeerRecords {
  readonly #store: Store;

  constructor(store: Store) {
    this.#store = store;
  }

  /** Sorted by name. */
  async list(): Promise<readonly StoredPeer[]> {
    const { items } = await readAll(this.#store, [wireguardPeerKeys.served]);
    const records = items.map((item) => parseRecord<PeerRecord | GatewaySecret>(item));
    const keys = new Map(records.flatMap((each) => ("node" in each ? [[each.node, each.publicKey]] : [])));
    return records
      .flatMap((each) => ("spec" in each ? { ...each, gatewayKey: keys.get(each.spec.via) ?? "" } : []))
      .toSorted((a, b) => (a.spec.name < b.spec.name ? -1 : 1));
  }

  /** Returns the nodes that have peers. */
  async gateways(): Promise<readonly string[]> {
    const { items } = await readAll(this.#store, [wireguardPeerKeys.gateways]);
    return items.map((item) => parseRecord<GatewaySecret>(item).node);
  }

  async get(name: string): Promise<PeerRecord | undefined> {
    const [named] = await readKeys(this.#store, [wireguardPeerKeys.name(name)]);
    const [item] = named ? await readKeys(this.#store, [parseRecord<string>(named)]) : [];
    return item && parseRecord<PeerRecord>(item);
  }

  /** @throws PEER_EXISTS, PEER_LIMIT, PEER_INVALID */
  async assertFree(specs: readonly PeerSpec[]): Promise<void> {
    assertFree(specs, await this.#read(specs));
  }

  /** Creates up to `batchPeersMax` peers of one gateway, and returns its public key. @throws as `assertFree` */
  create(peers: readonly PeerRecord[]): Promise<string> {
    const first = firstOf(peers);
    const specs = peers.map(({ spec }) => spec);
    return this.#write(specs, async (place) => {
      assertFree(specs, place);
      const gateway = place.gateway ?? { ...newKeyPair(), node: first.spec.via, peerCount: 0 };
      const { node, publicKey, peerCount } = gateway;
      const pins = await changePins(this.#store, "set", peers);
      const writes = [
        ...pins.writes,
        ...peers.flatMap((peer) => [
          putRecord(keyOf(peer.spec), peer),
          putRecord(wireguardPeerKeys.name(peer.spec.name), keyOf(peer.spec)),
        ]),
        putRecord(ownKeyOf(first.spec), { ...gateway, peerCount: peerCount + peers.length }),
        ...(place.gateway ? [] : [putRecord(wireguardPeerKeys.gateway(node), { node, publicKey })]),
      ];
      return { compare: pins.compare, writes, result: publicKey };
    });
  }

  /** `change` must keep the name, the gateway and the key. @throws PEER_NOT_FOUND, and the errors of `change` */
  update({ spec, id }: PeerRecord, change: (current: PeerRecord) => PeerRecord): Promise<StoredPeer> {
    return this.#write([spec], async ({ gateway, holders: [holder] }) => {
      if (!gateway || holder?.id !== id) throw peerNotFound("update", spec.name);
      const peer = change(holder);
      const writes = [putRecord(keyOf(spec), peer), putRecord(ownKeyOf(spec), gateway)];
      return { writes, result: { ...peer, gatewayKey: gateway.publicKey } };
    });
  }

  /** @throws PEER_NOT_FOUND */
  remove({ spec, id }: PeerRecord): Promise<void> {
    return this.#write([spec], async ({ gateway, holders: [holder] }) => {
      if (!gateway || holder?.id !== id) throw peerNotFound("remove", spec.name);
      const pins = await changePins(this.#store, "remove", [holder]);
      const peerCount = gateway.peerCount - 1;
      const ofGateway =
        peerCount > 0
          ? [putRecord(ownKeyOf(spec), { ...gateway, peerCount })]
          : [drop(ownKeyOf(spec)), drop(wireguardPeerKeys.gateway(spec.via))];
      const writes = [
        ...pins.writes,
        drop(keyOf(spec)),
        drop(wireguardPeerKeys.name(spec.name)),
        ...ofGateway,
      ];
      return { compare: pins.compare, writes, result: undefined };
    });
  }

  async #read(specs: readonly PeerSpec[]): Promise<Place> {
    const keys = [
      ownKeyOf(firstOf(specs)),
      ...specs.map(keyOf),
      ...specs.map(({ name }) => wireguardPeerKeys.name(name)),
    ];
    const items = await readKeys(this.#store, keys);
    const [gateway, ...others] = items;
    return {
      gateway: gateway && parseRecord<GatewaySecret>(gateway),
      holders: others.slice(0, specs.length).map((item) => item && parseRecord<PeerRecord>(item)),
      areNamesTaken: others.slice(specs.length).map((item) => item !== undefined),
      compare: keys.map((key, index) => ({ key, modRevision: items[index]?.modRevision ?? 0 })),
    };
  }

  #write<T>(specs: readonly PeerSpec[], plan: (place: Place) => Promise<Change & { result: T }>): Promise<T> {
    const error = () =>
      new FabricError(
        "PEER_LIMIT",
        `write peer "${firstOf(specs).name}": its gateway's peers keep changing; try again`,
      );
    return retry({ attemptsMax, error }, async () => {
      const place = await this.#read(specs);
      const { compare = [], writes: success, result } = await plan(place);
      const { succeeded } = await this.#store.txn({ compare: [...place.compare, ...compare], success });
      return succeeded ? result : again;
    });
  }
}

function assertFree(specs: readonly PeerSpec[], { gateway, holders, areNamesTaken }: Place): void {
  for (const [index, { name, via, publicKey }] of specs.entries()) {
    if (areNamesTaken[index])
      throw exists(name, `the name is in use; choose another, or run \`heddle peer rm ${shellWord(name)}\``);
    const holder = holders[index];
    if (holder) throw keyTaken(name, holder.spec);
    if (gateway?.publicKey === publicKey)
      throw invalidPeer(name, "this is the gateway's public key; give that of the peer");
    if ((gateway?.peerCount ?? 0) + index >= peerLimits.gatewayPeersMax) throw gatewayFull(name, via);
  }
}

/** Checks a peer of a declaration against all peers of its gateway. @throws PEER_EXISTS, PEER_LIMIT */
export function assertFitsGateway({ name, via, publicKey }: PeerSpec, all: readonly PeerSpec[]): void {
  const holder = all.find((other) => other.publicKey === publicKey && other.name !== name);
  if (holder) throw keyTaken(name, holder);
  if (all.length > peerLimits.gatewayPeersMax) throw gatewayFull(name, via);
}

/** The peers of one change have the same gateway, and there is at least one. */
export function firstOf<T>(batch: readonly T[]): T {
  return batch[0] as T;
}

function exists(name: string, why: string): FabricError {
  return new FabricError("PEER_EXISTS", `add peer "${name}": ${why}`);
}

function keyTaken(name: string, holder: PeerSpec): FabricError {
  return exists(name, `peer "${holder.name}" has this public key; create a key for each peer`);
}

function gatewayFull(name: string, via: string): FabricError {
  const max = peerLimits.gatewayPeersMax;
  return new FabricError(
    "PEER_LIMIT",
    `add peer "${name}": gateway ${via} has the maximum of ${formatNumber(max)} peers; remove some, or choose another gateway`,
    { details: { limit: "gatewayPeersMax", value: max } },
  );
}

export function peerNotFound(verb: string, name: string): FabricError {
  return new FabricError(
    "PEER_NOT_FOUND",
    `${verb} peer ${JSON.stringify(name.slice(0, 80))}: there is none of that name; \`heddle peer ls\` lists them`,
  );
}

/** Named after the public key, which a device can have only once. */
function keyOf({ via, publicKey }: PeerSpec): string {
  return wireguardPeerKeys.servedBy(via) + Buffer.from(publicKey, "base64").toString("hex");
}

function ownKeyOf({ via }: PeerSpec): string {
  return wireguardPeerKeys.servedBy(via) + wireguardPeerKeys.ownItem;
}

function drop(key: string): Operation {
  return { op: "delete", key };
}
