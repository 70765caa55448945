/**
 * The agent's own store file: leases, endpoints, registrations, cached views, and the host's original settings. It uses
 * the same engine as the fabric's store, so durability has to be proved only once.
 */
import { join } from "node:path";
import type { Clock } from "../../../base/clock/index.ts";
import { readBootId, storeLeaseJournal } from "../../../ipam/index.ts";
import type { HostState, HostStateJournal } from "../../../overlay/index.ts";
import { openStore, parseRecord, putRecord, readKeys, type Store } from "../../../store/index.ts";

const fileName = "agent.sqlite";
const hostStateKey = "host-state";
const planKey = "address-plan";
const renewalKey = "renewal";
const sharedStoreKey = "shared-store";
/** Prefix of the node allocator's leases. */
export const leasesPrefix = "leases/";

export function journalPath(dataDir: string): string {
  return join(dataDir, fileName);
}

/** @throws STORE_LOCKED when another agent has it, STORE_CORRUPT */
export function openAgentJournal(dataDir: string, clock: Clock): Promise<Store> {
  // Nothing watches the journal, so a history for watches would only take memory.
  const limits = { historyEventsMax: 1 };
  return openStore(`sqlite:${journalPath(dataDir)}`, { clock, limits, commitsEagerly: true });
}

export function hostStateJournal(store: Store): HostStateJournal {
  return {
    bootId: readBootId(),
    load: () => readJson<HostState>(store, hostStateKey),
    save: (state) => writeJson(store, hostStateKey, state),
  };
}

/** Returns the id of the store whose address plan the journal's leases belong to. */
export function knownPlan(store: Store): Promise<string | undefined> {
  return readJson<string>(store, planKey);
}

export function rememberPlan(store: Store, storeId: string): Promise<void> {
  return writeJson(store, planKey, storeId);
}

/** The last renewal of a node lease that the agent knows. An older one only makes the node a weaker witness. */
export interface KnownRenewal {
  readonly storeId: string;
  readonly epoch: number;
  readonly renewal: number;
}

export function knownRenewal(store: Store): Promise<KnownRenewal | undefined> {
  return readJson<KnownRenewal>(store, renewalKey);
}

export function rememberRenewal(store: Store, renewal: KnownRenewal): Promise<void> {
  return writeJson(store, renewalKey, renewal);
}

/** Returns the id of the last store that the agent has seen on etcd or Consul. */
export function knownSharedStore(store: Store): Promise<string | undefined> {
  return readJson<string>(store, sharedStoreKey);
}

export function rememberSharedStore(store: Store, storeId: string): Promise<void> {
  return writeJson(store, sharedStoreKey, storeId);
}

/** Returns undefined when the key does not exist. */
export async function readJson<T>(store: Store, key: string): Promise<T | undefined> {
  const [item] = await readKeys(store, [key]);
  return item && parseRecord<T>(item);
}

export async function writeJson(store: Store, key: string, value: unknown): Promise<void> {
  await store.txn({ success: [putRecord(key, value)] });
}

/** Returns the node that claimed the journal's blocks and addresses; undefined when there are none. */
export async function nodeOfLease(store: Store): Promise<string | undefined> {
  for (const record of await storeLeaseJournal(store, leasesPrefix).load())
    if (record.kind === "block" || record.kind === "static") return record.claim.node;
  return undefined;
}

/** Deletes the node lease with all its blocks and leases, in one transaction. Endpoints without leases are detached at startup. */
export async function forgetNodeLease(store: Store): Promise<void> {
  await store.txn({
    success: [
      { op: "deletePrefix", prefix: leasesPrefix },
      { op: "delete", key: planKey },
    ],
  });
}
