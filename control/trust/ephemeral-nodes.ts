/**
 * The mark of nodes that are expected to vanish. It is one record per node, written in the transaction that records the
 * node's first certificate, so no server sees such a node without its mark.
 */
import { readKeys, type Store } from "../../store/index.ts";
import { ephemeralNodesPrefix } from "./keys.ts";

/** @throws STORE_UNAVAILABLE */
export async function isEphemeral(store: Store, node: string): Promise<boolean> {
  const [item] = await readKeys(store, [ephemeralNodesPrefix + node]);
  return item !== undefined;
}
