/**
 * The records of nodes that are expected to vanish. The mark is one
 * record per node, written in the transaction that records the node's first certificate.
 *
 * Always holds: each machine gets a random generation, which the store has only while the machine is a member. The
 * certificate of a forgotten or replaced machine is therefore invalid, although no record of it remains. A removal first
 * voids the certificate and deletes the mark last, so any server can complete it after a crash.
 */
import { randomInt } from "node:crypto";
import { isFabricError } from "../../base/errors/index.ts";
import { liveKey } from "../../registry/index.ts";
import {
  type Compare,
  fencedStore,
  parseRecord,
  putRecord,
  readKeys,
  type Store,
  type StoreItem,
  update,
  type Write,
} from "../../store/index.ts";
import { contention } from "./contention.ts";
import {
  ephemeralNodesPrefix,
  ephemeralTokensPrefix,
  generationsPrefix,
  issuedPrefix,
  revokedMachineKey,
} from "./keys.ts";
import { ephemeralGenerations } from "./peer-identity.ts";

/** Stored at `trust/ephemeral-nodes/<node>`, and in backups. */
export interface EphemeralRecord {
  /** Identifies the machine. If the node has another generation, it was revoked. */
  readonly generation: number;
  /** The generation that the name gets back, so that earlier revocations of ordinary nodes stay in force. */
  readonly generationBefore: number;
  readonly tokenId: string;
  readonly joinedAtMs: number;
  /** `left`: the node has left, or an operator has forgotten it. `ending`: its certificate is void. */
  readonly state?: "left" | "ending";
}

/** Removes a node from the catalog and the address plan, with writes through `store` only. Can be repeated. */
export type Evict = (node: string, store: Store) => Promise<void>;

/** @throws STORE_UNAVAILABLE */
export async function isEphemeral(store: Store, node: string): Promise<boolean> {
  const [item] = await readKeys(store, [ephemeralNodesPrefix + node]);
  return item !== undefined;
}

export function newEphemeralGeneration(): number {
  return randomInt(ephemeralGenerations.min, ephemeralGenerations.max);
}

/** Returns the write that voids the certificates of the marked machine. */
export function restoreGeneration(node: string, { generationBefore }: EphemeralRecord): Write {
  const key = generationsPrefix + node;
  return generationBefore === 0 ? { op: "delete", key } : putRecord(key, generationBefore);
}

export interface MarkedNode {
  readonly node: string;
  /** Undefined if only the catalog has the node, because a join that was in progress has outlasted its removal. */
  readonly mark: StoreItem | undefined;
}

export class EphemeralNodes {
  readonly #store: Store;
  readonly #evict: Evict | undefined;

  constructor(store: Store, evict: Evict | undefined) {
    this.#store = store;
    this.#evict = evict;
  }

  async list(): Promise<readonly MarkedNode[]> {
    const { items } = await this.#store.range(ephemeralNodesPrefix);
    return items.map((mark) => ({ node: mark.key.slice(ephemeralNodesPrefix.length), mark }));
  }

  /**
   * Removes the node and frees its name. Returns false if the node is alive, its mark has changed, or one of `conditions`
   * does not hold.
   */
  async remove({ node, mark }: MarkedNode, conditions: readonly Compare[] = []): Promise<boolean> {
    const key = ephemeralNodesPrefix + node;
    const record = mark && parseRecord<EphemeralRecord>(mark);
    let createRevision = mark?.createRevision;
    if (record?.state !== "ending") {
      const { succeeded, revision } = await this.#store.txn({
        compare: [
          ...conditions,
          { key, modRevision: mark?.modRevision ?? 0 },
          { key: liveKey(node), exists: false },
          ...(record ? [] : [{ key: issuedPrefix + node, exists: false }]),
        ],
        success: [
          putRecord(key, { ...record, state: "ending" }),
          { op: "delete", key: issuedPrefix + node },
          ...(record ? [restoreGeneration(node, record)] : []),
        ],
      });
      if (!succeeded) return false;
      createRevision ??= revision;
    }
    // Another server may complete the removal and admit a new machine, which these writes must not touch.
    const fenced = fencedStore(this.#store, { key, createRevision: createRevision ?? 0 }, () => undefined);
    try {
      await this.#evict?.(node, fenced);
      await fenced.txn({ success: [{ op: "delete", key }] });
    } catch (error) {
      if (!isFabricError(error, "STORE_FENCED") || error.details["key"] !== key) throw error;
    }
    return true;
  }

  /**
   * Frees the name of a node that is out of the catalog. Its certificate stays valid until the next sweep, because a node
   * that leaves still waits for its answer. Returns false for an ordinary node.
   */
  async markLeft(node: string): Promise<boolean> {
    const key = ephemeralNodesPrefix + node;
    const { isMarked } = await update(this.#store, key, contention(`forget node "${node}"`), (item) => {
      const record = item && parseRecord<EphemeralRecord>(item);
      const writes = record && !record.state ? [putRecord(key, { ...record, state: "left" })] : [];
      return { writes, isMarked: record !== undefined };
    });
    return isMarked;
  }

  /** Keeps the node's machine from joining again. The record ends with the token that the machine has. */
  async markRevoked(node: string): Promise<void> {
    const [item] = await readKeys(this.#store, [ephemeralNodesPrefix + node]);
    if (!item) return;
    const { tokenId, generation } = parseRecord<EphemeralRecord>(item);
    await this.#store.txn({
      compare: [{ key: ephemeralTokensPrefix + tokenId, exists: true }],
      success: [putRecord(revokedMachineKey(tokenId, generation), { node })],
    });
  }
}
