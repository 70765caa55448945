/** The journal's note of the Docker networks that this agent manages. It tells the next start and the purge to look for them. */
import { readJson } from "../../../daemon/agent/index.ts";
import { putRecord, type Store } from "../../../store/index.ts";

const key = "docker-managed-networks";
/** Holds `ofSwarm`. The previous release reads it only here. */
const swarmKey = "docker-swarm-parts";

export interface ManagedRecord {
  /** The engine's socket. */
  readonly socketPath: string;
  /** A name is stored before its network is created, and stays until the engine no longer lists it. */
  readonly names: readonly string[];
  /** The same for the configuration-only networks of a Swarm, and for its plugin. */
  readonly ofSwarm?: readonly string[];
}

/** Undefined if the agent manages none. */
export async function readManaged(journal: Store): Promise<ManagedRecord | undefined> {
  const record = await readJson<ManagedRecord>(journal, key);
  const ofSwarm = (await readJson<readonly string[]>(journal, swarmKey)) ?? [];
  return record && record.names.length + ofSwarm.length > 0 ? { ...record, ofSwarm } : undefined;
}

export async function writeManaged(
  journal: Store,
  { ofSwarm = [], ...record }: ManagedRecord,
): Promise<void> {
  await journal.txn({ success: [putRecord(key, record), putRecord(swarmKey, ofSwarm)] });
}
