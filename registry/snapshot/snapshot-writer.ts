/**
 * Restores a snapshot: replaces everything that a snapshot contains in one revision, so that readers see either the
 * old or the new state. Unchanged records keep their revision and wake no reader.
 *
 * A node of the fabric belongs to its agent. Neither the node nor the entries below it change, even if the snapshot
 * contains an external node with the same name.
 */
import { FabricError } from "../../base/errors/index.ts";
import { isLargePolicy, plainPolicy } from "../../policy/index.ts";
import type { Store } from "../../store/index.ts";
import { decodeNode, decodeQuery } from "../codec.ts";
import { setOfKey } from "../declared-sets.ts";
import { parseKey } from "../keys.ts";
import { decodeNetworkPolicy } from "../policy/network-policy-codec.ts";
import type { RegistryReads } from "../reads.ts";
import { isReplaced, isSnapshotRecord, nameOf, nodeOf, type SnapshotRecord } from "./snapshot-records.ts";

export class SnapshotWriter {
  readonly #store: Store;
  readonly #registry: RegistryReads;

  constructor(store: Store, registry: RegistryReads) {
    this.#store = store;
    this.#registry = registry;
  }

  /** Returns the revision. @throws REGISTRY_SNAPSHOT_INVALID, REGISTRY_SNAPSHOT_BLOCKED, STORE_LIMIT, STORE_UNAVAILABLE, STORE_AMBIGUOUS */
  async restore(records: readonly SnapshotRecord[]): Promise<number> {
    const strange = records.find((record) => !isSnapshotRecord(record));
    if (strange) {
      throw new FabricError(
        "REGISTRY_SNAPSHOT_INVALID",
        `restore snapshot: the file has an invalid entry ${JSON.stringify(strange.key.slice(0, 80))}; use another snapshot, nothing was changed`,
        { details: { key: strange.key.slice(0, 200) } },
      );
    }
    await this.#registry.barrier();
    const later = this.#registry.acl.isRaised
      ? undefined
      : records.values().map(beyondPreviousRelease).find(Boolean);
    if (later)
      throw new FabricError(
        "REGISTRY_SNAPSHOT_BLOCKED",
        `restore snapshot: ${later} is too large for the previous release; run \`heddle upgrade finish\` first. Nothing was changed`,
      );
    const isFabricNode = (node: string) => this.#registry.node(node)?.fabric !== undefined;
    const items = records.filter(({ key }) => {
      const node = nodeOf(parseKey(key));
      return node === undefined || !isFabricNode(node);
    });
    return this.#store.replace({
      items: withNames(items),
      replaces: ({ key, value }) => {
        const isNode = parseKey(key)?.kind === "node";
        return isReplaced(key, isFabricNode) && !(isNode && decodeNode(value)?.fabric);
      },
    });
  }
}

/** Returns the entry of a record that a fabric writes only after the end of its upgrade. A snapshot does not state its level. */
function beyondPreviousRelease({ key, value }: SnapshotRecord): string | undefined {
  const set = setOfKey(key);
  if (set?.isPart) return `set ${JSON.stringify(set.name)}`;
  const stored = parseKey(key)?.kind === "networkPolicy" ? decodeNetworkPolicy(value) : undefined;
  const policy = stored && plainPolicy(stored);
  return policy && isLargePolicy(policy)
    ? `policy ${policy.metadata.namespace}/${policy.metadata.name}`
    : undefined;
}

/** Adds the records that reserve names. */
export function withNames(records: readonly SnapshotRecord[]): readonly SnapshotRecord[] {
  return records.flatMap((record) => [record, ...namesOf(record)]);
}

function namesOf({ key, value }: SnapshotRecord): readonly SnapshotRecord[] {
  const parts = parseKey(key);
  const query = parts?.kind === "query" ? decodeQuery(value) : undefined;
  const name = query && parts?.kind === "query" ? nameOf({ ...query, id: parts.id }) : undefined;
  return name ? [name] : [];
}
