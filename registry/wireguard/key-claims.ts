/**
 * Keeps the WireGuard keys of nodes unique. A key identifies one peer of a device, so a second node with the same key
 * would take the first one off the mesh.
 *
 * `wireguard-keys/<key>` names the node that last claimed the key, and is written in one transaction with that node's
 * record. So one of two concurrent claims fails, at any server. An entry counts only while the record still has the key.
 *
 * A key that an earlier release stored has no entry, so the catalog in memory is searched too. Cost: two or three reads for a new key,
 * and one pass over the nodes per `catalogAgeMaxMs`.
 */
import type { Clock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import type { Compare, StoreItem, Write } from "../../store/index.ts";
import { decodeNode } from "../codec.ts";
import { nodeKey } from "../keys.ts";
import type { NodeRecord } from "../model.ts";
import type { RegistryReads } from "../reads.ts";

/** The part of a transaction that belongs to a node's key. */
export interface KeyClaim {
  readonly compare: readonly Compare[];
  readonly writes: readonly Write[];
}

export type ReadItem = (key: string) => Promise<StoreItem | undefined>;

const catalogAgeMaxMs = 1000;

export class KeyClaims {
  readonly #read: ReadItem;
  readonly #registry: Pick<RegistryReads, "nodes">;
  readonly #clock: Clock;
  #catalog: { readonly atMs: number; readonly byKey: Map<string | undefined, NodeRecord[]> } | undefined;

  constructor(read: ReadItem, registry: Pick<RegistryReads, "nodes">, clock: Clock) {
    this.#read = read;
    this.#registry = registry;
    this.#clock = clock;
  }

  /**
   * Plans the change from the stored record to the next one; either may be absent. A node keeps the key that it has.
   * @throws REGISTRY_INVALID, which agents of every release can show, with the detail `wireguardKey`
   */
  async plan(stored: NodeRecord | undefined, next: NodeRecord | undefined): Promise<KeyClaim> {
    const previous = keyOf(stored);
    const key = keyOf(next);
    if (key === previous) return { compare: [], writes: [] };
    const release: Write[] = previous === undefined ? [] : [{ op: "delete", key: claimKey(previous) }];
    if (!next || key === undefined) return { compare: [], writes: release };
    const entry = await this.#read(claimKey(key));
    const claimants = entry ? [Buffer.from(entry.value).toString()] : [];
    for (const name of new Set([...claimants, ...this.#holdersInCatalog(key)])) {
      const item = await this.#read(nodeKey(name));
      if (item && keyOf(decodeNode(item.value)) === key) throw keyTaken(next.name, name, key);
    }
    return {
      compare: [{ key: claimKey(key), modRevision: entry?.modRevision ?? 0 }],
      writes: [...release, { op: "put", key: claimKey(key), value: Buffer.from(next.name) }],
    };
  }

  #holdersInCatalog(key: string): readonly string[] {
    const atMs = this.#clock.monotonicMs();
    if (!this.#catalog || atMs - this.#catalog.atMs >= catalogAgeMaxMs)
      this.#catalog = { atMs, byKey: Map.groupBy(this.#registry.nodes(), keyOf) };
    return this.#catalog.byKey.get(key)?.map(({ name }) => name) ?? [];
  }
}

/** Returns the key that the servers refused, if that is what the error means. */
export function refusedWireguardKey(error: unknown): string | undefined {
  const key = error instanceof FabricError ? error.details["wireguardKey"] : undefined;
  return typeof key === "string" ? key : undefined;
}

function keyOf(node: NodeRecord | undefined): string | undefined {
  return node?.fabric?.wireguard?.publicKey;
}

function claimKey(publicKey: string): string {
  return `wireguard-keys/${Buffer.from(publicKey, "base64").toString("base64url")}`;
}

function keyTaken(node: string, holder: string, wireguardKey: string): FabricError {
  return new FabricError(
    "REGISTRY_INVALID",
    `join node "${node}": node "${holder}" has the same WireGuard key; if this repeats, delete wireguard.json in the data directory and restart the agent`,
    { details: { node, holder, wireguardKey } },
  );
}
