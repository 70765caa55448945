/** The journal's note of the Docker networks that this agent manages. It tells the next start and the purge to look for them. */
import { readJson, writeJson } from "../../../daemon/agent/index.ts";
import type { Store } from "../../../store/index.ts";

const key = "docker-managed-networks";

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
  return record?.names.length || record?.ofSwarm?.length ? record : undefined;
}

export function writeManaged(journal: Store, record: ManagedRecord): Promise<void> {
  return writeJson(journal, key, record);
}
