/**
 * Writes to the catalog. Every entry below a node is written on condition that the node's own record is unchanged. A
 * node that was removed, or taken over by a later epoch, therefore receives no late writes.
 *
 * Entries that already match the registry in memory are not written again. The registry may briefly lag behind other
 * servers; the next full sync, which reads from the store, corrects that.
 */
import { randomBytes } from "node:crypto";
import type { Clock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import {
  type Change,
  type Compare,
  inParts,
  levelIn,
  levelKey,
  levels,
  parseRecord,
  readAll,
  readKeys,
  type Store,
  type StoreItem,
  update,
  type Write,
} from "../../store/index.ts";
import { decodeNode, encodeNode } from "../codec.ts";
import {
  liveKey,
  nodeChecksPrefix,
  nodeCoordinatesPrefix,
  nodeKey,
  nodeServicesPrefix,
  serversPrefix,
} from "../keys.ts";
import type { NodeRecord } from "../model.ts";
import type { RegistryReads } from "../reads.ts";
import { transaction } from "../transaction.ts";
import { KeyClaims } from "../wireguard/key-claims.ts";
import {
  defaultRelayList,
  offersRelay,
  type RelayList,
  readRelayList,
  relayListKey,
  withRelayRole,
} from "../wireguard/relay-list.ts";
import type { WriteResult } from "../writes.ts";

/**
 * Writes combined into one transaction of the store.
 *
 * Below the limit of every store: Consul accepts 64 operations per transaction, including the comparison.
 */
export const writesPerTxnMax = 60;
/**
 * Size of these writes, for the catalog and for network policies.
 *
 * Likewise: Consul's `entryBytesMax` applies to the values in base64.
 */
export const writesBytesMax = 240 * 1024;
const attemptsMax = 8;

/** Splits writes, in their order, into transactions that every store accepts. */
export function inTransactions(writes: readonly Write[]): readonly (readonly Write[])[] {
  const sizeOf = (write: Write) =>
    ("key" in write ? write.key.length : 0) + ("value" in write ? write.value.length : 0);
  return inParts(writes, { writesMax: writesPerTxnMax, bytesMax: writesBytesMax, sizeOf });
}

interface StoredNode {
  readonly revision: number;
  readonly epoch: number;
}

export class CatalogWriter {
  readonly #store: Store;
  readonly #registry: RegistryReads;
  readonly #keys: KeyClaims;

  constructor(store: Store, registry: RegistryReads, clock: Clock) {
    this.#keys = new KeyClaims((key) => this.#get(key), registry, clock);
    this.#store = store;
    this.#registry = registry;
  }

  upsertNode(node: NodeRecord): Promise<WriteResult> {
    return this.#writeNode(node.name, (stored) => {
      const storedEpoch = stored?.fabric?.epoch ?? 0;
      if (node.fabric && storedEpoch > node.fabric.epoch)
        throw staleEpoch(node.name, node.fabric.epoch, storedEpoch);
      return node;
    });
  }

  /** Writes the stored record again, with the role that the current list of relays allows. */
  applyRelayList(node: string): Promise<WriteResult> {
    return this.#writeNode(node, (stored) => stored);
  }

  /**
   * Marks the node until it joins again, and replaces its WireGuard key with one whose private key nobody has. Agents of
   * every release then treat the node as silent. Without any key, they would plan other paths to it.
   */
  markRevoked(node: string): Promise<WriteResult> {
    return this.#writeNode(node, (stored) => {
      if (!stored?.fabric) return undefined;
      const { wireguard } = stored.fabric;
      const voided = wireguard && {
        wireguard: { ...wireguard, publicKey: randomBytes(32).toString("base64") },
      };
      return { ...stored, fabric: { ...stored.fabric, ...voided, isRevoked: true } };
    });
  }

  async relayList(): Promise<RelayList> {
    return this.#relayListOf(await this.#get(relayListKey), this.#registry.nodes());
  }

  /** Returns true if the fabric is new, or its upgrade is finished. */
  async isRaised(): Promise<boolean> {
    return levelIn((await this.#get(levelKey))?.value) >= levels.own;
  }

  /** Reads the servers from the store, because the node of a new server joins right after that server has listed itself. */
  async #relayListOf(
    item: StoreItem | undefined,
    nodes: readonly (NodeRecord | undefined)[],
  ): Promise<RelayList> {
    if (item || !(await this.isRaised())) return readRelayList(item);
    const { items } = await readAll(this.#store, [serversPrefix]);
    return defaultRelayList(
      items.map((server) => parseRecord<{ name: string }>(server).name),
      nodes,
    );
  }

  async removeNode(node: string): Promise<WriteResult> {
    const { writes: keyWrites } = await this.#keys.plan(this.#registry.node(node), undefined);
    return this.remove([
      ...keyWrites,
      { op: "deletePrefix", prefix: nodeChecksPrefix(node) },
      { op: "deletePrefix", prefix: nodeServicesPrefix(node) },
      { op: "deletePrefix", prefix: nodeCoordinatesPrefix(node) },
      { op: "delete", key: liveKey(node) },
      { op: "delete", key: nodeKey(node) },
    ]);
  }

  /** Deletes entries without a condition on their node. */
  async remove(writes: readonly Write[]): Promise<WriteResult> {
    let result = this.unchanged();
    for (let start = 0; start < writes.length; start += writesPerTxnMax) {
      const { revision, results } = await this.#store.txn(
        transaction([], writes.slice(start, start + writesPerTxnMax)),
      );
      if (results.some((one) => "deleted" in one && one.deleted > 0)) result = { revision, changed: true };
    }
    return result;
  }

  /**
   * Applies the writes below the node in order, in as few transactions as possible. @throws REGISTRY_NODE_NOT_FOUND,
   * REGISTRY_STALE_EPOCH, REGISTRY_CONTENDED
   */
  async writeBelow(node: string, epoch: number | undefined, writes: readonly Write[]): Promise<WriteResult> {
    const key = nodeKey(node);
    let current = this.#remembered(node) ?? storedNode(await this.#get(key));
    const parts = inTransactions(writes);
    let done = 0;
    let result = this.unchanged();
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      if (!current) throw nodeNotFound(node);
      if (epoch !== undefined && current.epoch > epoch) throw staleEpoch(node, epoch, current.epoch);
      for (const part of parts.slice(done)) {
        const { revision, succeeded } = await this.#store.txn(
          transaction([{ key, modRevision: current.revision }], part),
        );
        if (!succeeded) break;
        result = { revision, changed: true };
        done++;
      }
      if (done === parts.length) return result;
      current = storedNode(await this.#get(key));
    }
    throw contended(node);
  }

  /** Writes only if the node exists and is down in the store. Another server may have just marked it alive. */
  async writeIfDown(node: string, writes: readonly Write[]): Promise<WriteResult> {
    const isDown = [
      { key: nodeKey(node), exists: true },
      { key: liveKey(node), exists: false },
    ];
    const { revision, succeeded } = await this.#store.txn(transaction(isDown, writes));
    return succeeded ? { revision, changed: true } : this.unchanged();
  }

  unchanged(): WriteResult {
    return { revision: this.#registry.index, changed: false };
  }

  /** The transaction also requires that the node's WireGuard key is free and that the list of relays is unchanged. */
  async #writeNode(
    name: string,
    change: (stored: NodeRecord | undefined) => NodeRecord | undefined,
  ): Promise<WriteResult> {
    const key = nodeKey(name);
    const contention = { attemptsMax, error: () => contended(name) };
    const { writes, revision } = await update<Change>(this.#store, key, contention, async (item) => {
      const stored = item && decodeNode(item.value);
      let node = change(stored);
      if (!node) return { writes: [] };
      const compare: Compare[] = [];
      if (offersRelay(node)) {
        const list = await this.#get(relayListKey);
        compare.push({ key: relayListKey, modRevision: list?.modRevision ?? 0 });
        node = withRelayRole(node, await this.#relayListOf(list, [stored]));
      }
      const value = encodeNode(node);
      if (item && Buffer.compare(item.value, value) === 0) return { writes: [] };
      const claim = await this.#keys.plan(stored, node);
      return {
        compare: [...compare, ...claim.compare],
        writes: [{ op: "put", key, value }, ...claim.writes],
      };
    });
    return writes.length > 0 ? { revision, changed: true } : this.unchanged();
  }

  #remembered(node: string): StoredNode | undefined {
    const entry = this.#registry.node(node);
    if (entry?.name !== node) return undefined;
    return { revision: entry.modifyIndex, epoch: entry.fabric?.epoch ?? 0 };
  }

  async #get(key: string): Promise<StoreItem | undefined> {
    return (await readKeys(this.#store, [key]))[0];
  }
}

function storedNode(item: StoreItem | undefined): StoredNode | undefined {
  return item && { revision: item.modRevision, epoch: decodeNode(item.value)?.fabric?.epoch ?? 0 };
}

function nodeNotFound(node: string): FabricError {
  return new FabricError(
    "REGISTRY_NODE_NOT_FOUND",
    `write below node "${node}": the node is not in the catalog; register it first`,
    { details: { node } },
  );
}

function staleEpoch(node: string, epoch: number, storedEpoch: number): FabricError {
  return new FabricError(
    "REGISTRY_STALE_EPOCH",
    `write as node "${node}" in epoch ${epoch}: the catalog has epoch ${storedEpoch}; join again, or stop the other agent with this name`,
    { details: { node, epoch, held: storedEpoch } },
  );
}

function contended(node: string): FabricError {
  return new FabricError(
    "REGISTRY_CONTENDED",
    `write node "${node}": concurrent changes prevented ${attemptsMax} attempts; retry later`,
    { details: { node } },
  );
}
