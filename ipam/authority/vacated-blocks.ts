/**
 * The blocks of expired node leases, which are handed out last, so that a node that returns late finds its own still free.
 *
 * The list only orders the search for a free block. It gives no right and names no node: a returning node claims the
 * blocks of its own journal like any free block (node/regain.ts). A lost or outdated list is therefore safe.
 *
 * Each network has one record, which goes with the network and has at most `vacatedBlocksMax` blocks.
 */
import type { Cidr } from "../../base/addr/index.ts";
import { putRecord, type Store } from "../../store/index.ts";
import type { NetworkRecord } from "../plan/network.ts";
import { decide, readTogether, type Snapshot, transaction } from "../plan/plan-reader.ts";
import { ipamKeys } from "../plan/records.ts";

/** Blocks of expired node leases per network that are handed out last. The oldest ones make room. */
export const vacatedBlocksMax = 1024;

interface VacatedBlocks {
  /** Tells the network from a deleted one of its name, whose record may be left. */
  readonly networkCreatedAtMs: number;
  /** Oldest first. */
  readonly blocks: readonly Cidr[];
}

/** Returns the blocks, oldest first. The snapshot must include the network's list. */
export function vacatedIn(snapshot: Snapshot, { name, createdAtMs }: NetworkRecord): readonly Cidr[] {
  const record = snapshot.get<VacatedBlocks>(ipamKeys.vacated(name));
  return record?.networkCreatedAtMs === createdAtMs ? record.blocks : [];
}

/** Puts blocks at the end of the list, and removes those from it that other nodes hold now (`taken`). */
export async function noteVacated(
  store: Store,
  name: string,
  vacated: ReadonlySet<Cidr>,
  taken: ReadonlySet<Cidr>,
): Promise<void> {
  const key = ipamKeys.vacated(name);
  const networkKey = ipamKeys.network(name);
  await decide(store, `note the vacated blocks of network "${name}"`, async () => {
    const snapshot = await readTogether(store, [key, networkKey]);
    const network = snapshot.get<NetworkRecord>(networkKey);
    if (!network) return { kind: "answer", answer: undefined };
    const earlier = vacatedIn(snapshot, network).filter((block) => !vacated.has(block) && !taken.has(block));
    const record: VacatedBlocks = {
      networkCreatedAtMs: network.createdAtMs,
      blocks: [...earlier, ...vacated].slice(-vacatedBlocksMax),
    };
    return {
      kind: "write",
      txn: transaction([snapshot.unchanged(key), snapshot.unchanged(networkKey)], [putRecord(key, record)]),
      answer: () => undefined,
    };
  });
}
