/**
 * Creates, updates and deletes networks.
 *
 * Invariants:
 * - Pools of different networks do not overlap, because every transaction that adds a pool compares and rewrites
 *   `ipam/plan`.
 * - No claim succeeds in a deleted network. Every claim compares the network record, and a deletion changes
 *   that record (`deleting`) before it looks for claims.
 */

import { isDeepStrictEqual } from "node:util";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { count } from "../../base/text/index.ts";
import { putRecord, type RangeResult, type Store, type Write } from "../../store/index.ts";
import { changeNetwork, checkPlan, type NetworkChanges, type NetworkRecord } from "../plan/network.ts";
import { decide, readRecords, readTogether, transaction } from "../plan/plan-reader.ts";
import { ipamKeys } from "../plan/records.ts";
import { networkNotFound } from "../plan/refusals.ts";

/** Networks. */
export const networksMax = 1024;

interface PlanMark {
  readonly lastCreatedAtMs: number;
}

/** Creates the networks in one transaction. Returns for each its record, or the reason why it was refused. */
export function createNetworks(
  store: Store,
  requested: readonly NetworkRecord[],
  max: number,
): Promise<readonly (NetworkRecord | FabricError)[]> {
  return decide(store, "create network", async () => {
    const plan = await readTogether(store, [ipamKeys.plan]);
    let lastCreatedAtMs = plan.get<PlanMark>(ipamKeys.plan)?.lastCreatedAtMs ?? 0;
    const others = [...(await listNetworks(store))];
    const compare = [plan.unchanged(ipamKeys.plan)];
    const writes: Write[] = [];
    const outcomes = requested.map((each) => {
      try {
        assertFits(each, others, max);
      } catch (error) {
        if (isFabricError(error)) return error;
        throw error;
      }
      lastCreatedAtMs = Math.max(each.createdAtMs, lastCreatedAtMs + 1);
      const network = { ...each, createdAtMs: lastCreatedAtMs };
      const key = ipamKeys.network(network.name);
      others.push(network);
      compare.push({ key, exists: false });
      writes.push(putRecord(key, network));
      return network;
    });
    if (writes.length === 0) return { kind: "answer", answer: outcomes };
    writes.push(putRecord(ipamKeys.plan, { lastCreatedAtMs } satisfies PlanMark));
    return { kind: "write", txn: transaction(compare, writes), answer: () => outcomes };
  });
}

/** @throws IPAM_NETWORK_INVALID, IPAM_NETWORK_EXISTS, IPAM_LIMIT */
function assertFits(network: NetworkRecord, others: readonly NetworkRecord[], max: number): void {
  if (others.some((other) => other.name === network.name)) {
    throw new FabricError(
      "IPAM_NETWORK_EXISTS",
      `create network "${network.name}": the name is already in use; choose another name or delete that network`,
      { details: { network: network.name } },
    );
  }
  if (others.length >= max) {
    throw new FabricError(
      "IPAM_LIMIT",
      `create network "${network.name}": the maximum of ${max} networks is reached; delete one, or raise limits.networks`,
      { details: { limit: "networksMax", value: max } },
    );
  }
  checkPlan(network, others);
}

export function listNetworks(store: Store): Promise<readonly NetworkRecord[]> {
  return readRecords(store, ipamKeys.networks);
}

/** Adds pools to a network, and sets and removes its labels. @throws IPAM_NETWORK_NOT_FOUND, IPAM_NETWORK_INVALID */
export function updateNetwork(store: Store, name: string, changes: NetworkChanges): Promise<NetworkRecord> {
  const key = ipamKeys.network(name);
  return decide(store, `update network ${JSON.stringify(name)}`, async () => {
    const snapshot = await readTogether(store, [key, ipamKeys.plan]);
    const record = snapshot.get<NetworkRecord>(key);
    if (!record) throw networkNotFound("update", name);
    const changed = changeNetwork(record, changes);
    if (isDeepStrictEqual(changed, record)) return { kind: "answer", answer: record };
    const next: NetworkRecord = { ...changed, generation: (changed.generation ?? 0) + 1 };
    const compare = [snapshot.unchanged(key)];
    const writes: Write[] = [putRecord(key, next)];
    if (next.pools.length > record.pools.length) {
      const others = (await listNetworks(store)).filter((other) => other.name !== name);
      checkPlan(next, others, "update");
      const mark = snapshot.get<PlanMark>(ipamKeys.plan) ?? { lastCreatedAtMs: record.createdAtMs };
      compare.push(snapshot.unchanged(ipamKeys.plan));
      writes.push(putRecord(ipamKeys.plan, mark));
    }
    return { kind: "write", txn: transaction(compare, writes), answer: () => next };
  });
}

/**
 * Deletes a network. Refused while nodes hold blocks or static addresses of it, unless `force` is set: the
 * operator then confirms that no container uses them. Pinned addresses always prevent it, because their
 * peers would enter the next network with that pool. @throws IPAM_NETWORK_NOT_FOUND, IPAM_NETWORK_IN_USE
 */
export async function deleteNetwork(store: Store, name: string, force: boolean): Promise<void> {
  const key = ipamKeys.network(name);
  await decide(store, `delete network "${name}"`, async () => {
    if ((await store.range(ipamKeys.pinsOf(name), { limit: 1, keysOnly: true })).items.length > 0)
      throw new FabricError(
        "IPAM_NETWORK_IN_USE",
        `delete network "${name}": it has peers; remove those that \`heddle peer ls\` lists in it`,
        { details: { network: name } },
      );
    const modRevision = await setDeleting(store, name, true);
    const blocks = await store.range(ipamKeys.blocksOf(name), { limit: 100, keysOnly: true });
    const statics = await store.range(ipamKeys.staticsOf(name), { limit: 100, keysOnly: true });
    if (!force && blocks.items.length + statics.items.length > 0) {
      await setDeleting(store, name, false);
      throw networkInUse(name, blocks, statics);
    }
    return {
      kind: "write",
      txn: transaction(
        [{ key, modRevision }],
        [
          { op: "delete", key },
          { op: "deletePrefix", prefix: ipamKeys.blocksOf(name) },
          { op: "deletePrefix", prefix: ipamKeys.staticsOf(name) },
          { op: "deletePrefix", prefix: ipamKeys.holdsOf(name) },
          { op: "delete", key: ipamKeys.vacated(name) },
        ],
      ),
      answer: () => undefined,
    };
  });
}

/** Returns the revision of the written record. */
async function setDeleting(store: Store, name: string, deleting: boolean): Promise<number> {
  const key = ipamKeys.network(name);
  return decide(store, `delete network "${name}"`, async () => {
    const snapshot = await readTogether(store, [key]);
    const record = snapshot.get<NetworkRecord>(key);
    if (!record) throw networkNotFound("delete", name);
    const { deleting: _, ...rest } = record;
    const next: NetworkRecord = deleting ? { ...rest, deleting: true } : rest;
    return {
      kind: "write",
      txn: transaction([snapshot.unchanged(key)], [putRecord(key, next)]),
      answer: (revision) => revision,
    };
  });
}

function networkInUse(name: string, blocks: RangeResult, statics: RangeResult): FabricError {
  const held = (range: RangeResult, noun: string) =>
    `${range.more ? "at least " : ""}${count(range.items.length, noun)}`;
  return new FabricError(
    "IPAM_NETWORK_IN_USE",
    `delete network "${name}": nodes hold ${held(blocks, "block")} and ${held(statics, "static address")} of it; stop its containers and wait 30 s for the quarantine of their addresses, or add --force if none runs`,
    { details: { network: name, blocks: blocks.items.length, statics: statics.items.length } },
  );
}
