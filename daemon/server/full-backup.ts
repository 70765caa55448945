/**
 * A backup of everything in a store that must outlast it: the contents of a snapshot, and also ACLs, the fabric's
 * authority with its key, revocations, networks, the address plan, peers, routes, and the addresses of services. It turns another store
 * into the same fabric, so anyone who has it can impersonate any node.
 *
 * It excludes data that would be wrong or dangerous later: sessions and other data with leases, data that agents report
 * again, join tokens (a used one would become valid again), and history. Ephemeral tokens are included, because machine
 * templates have them for years.
 *
 * Always holds: a backup is restored only into a store that has no user data and serves no node, such as the one that
 * servers leave behind when they start on an emptied engine. The servers then recover the address plan from the nodes
 * before they admit one (docs/internals/invariants.md#recovery), because the plan in the backup may be
 * older than the nodes' blocks.
 */

import type { Clock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { bgpPeersPrefix } from "../../bgp/index.ts";
import { federationPrefix } from "../../control/index.ts";
import { gatheringMark, ipamKeys, isGathering } from "../../ipam/index.ts";
import {
  declaredSetsPrefix,
  isSnapshotRecord,
  type Registry,
  routesKey,
  type SnapshotRecord,
  seatsKey,
  serviceAddressPrefix,
  snapshotRecords,
  wireguardPeerKeys,
  withNames,
} from "../../registry/index.ts";
import { levelIn, levelKey, levels, pages, type Store, upgradePrefix } from "../../store/index.ts";
import { aclModeKey, aclModeOfBackup } from "./acl.ts";

const prefixes = [
  declaredSetsPrefix,
  "acl/",
  "trust/",
  "ipam/",
  bgpPeersPrefix,
  wireguardPeerKeys.root,
  routesKey,
  serviceAddressPrefix,
  federationPrefix,
  upgradePrefix,
];
const leftOut = [
  "trust/tokens/",
  "trust/server-tokens/",
  ipamKeys.recovery,
  ipamKeys.restated,
  ipamKeys.givenUp,
];

export interface FullBackup {
  readonly revision: number;
  readonly records: Iterable<SnapshotRecord>;
}

/** @throws STORE_UNAVAILABLE */
export async function fullBackup(store: Store, registry: Registry): Promise<FullBackup> {
  const own: SnapshotRecord[] = [];
  for (const prefix of prefixes)
    for await (const record of lasting(store, prefix)) if (isOwn(record.key)) own.push(record);
  await registry.barrier();
  const { revision, records } = snapshotRecords(registry);
  function* all(): Generator<SnapshotRecord> {
    yield* own;
    yield* records;
  }
  return { revision, records: all() };
}

/** Restores the backup in one revision. @throws API_SNAPSHOT_NEWER, DAEMON_STORE_IN_USE, REGISTRY_SNAPSHOT_INVALID, STORE_LIMIT */
export async function restoreFullBackup(
  store: Store,
  clock: Clock,
  records: readonly SnapshotRecord[],
): Promise<{ readonly wasEmpty: boolean }> {
  const level = levelIn(records.find(({ key }) => key === levelKey)?.value);
  if (!(level <= levels.own))
    throw new FabricError(
      "API_SNAPSHOT_NEWER",
      "restore a complete store: a newer release has finished its upgrade",
      {
        fix: "use the release that saved the backup, or a later one. Nothing was changed",
      },
    );
  const strange = records.find((record) => !isOwn(record.key) && !isSnapshotRecord(record));
  if (strange) {
    throw new FabricError(
      "REGISTRY_SNAPSHOT_INVALID",
      `restore a complete store: the archive has an invalid entry ${JSON.stringify(strange.key.slice(0, 80))}; use another archive. Nothing was changed`,
      { details: { key: strange.key.slice(0, 200) } },
    );
  }
  const wasEmpty = (await store.range("", { limit: 1, keysOnly: true })).items.length === 0;
  if (await isInUse(store)) {
    throw new FabricError(
      "DAEMON_STORE_IN_USE",
      "restore a complete store: the target is not empty, it has nodes or user data; to undo a change in a running fabric, use --key, --prefix, --policy or --user-data instead of --store; to replace the store, use a new file or another --store-prefix. Nothing was changed",
    );
  }
  const mode = aclModeOfBackup(records);
  const lacksMode = mode !== "off" && !records.some(({ key }) => key === aclModeKey);
  const items = [
    ...withNames(records),
    ...(lacksMode ? [{ key: aclModeKey, value: Buffer.from(mode) }] : []),
    gatheringMark(clock.wallMs()),
  ];
  await store.seal?.(level);
  await store.replace({ items, replaces: ({ key }) => key !== seatsKey });
  return { wasEmpty };
}

async function isInUse(store: Store): Promise<boolean> {
  const { items: nodes } = await store.range(ipamKeys.nodes, { limit: 1, keysOnly: true });
  if (nodes.length > 0 && !(await isGathering(store))) return true;
  for await (const record of lasting(store, "")) if (isSnapshotRecord(record)) return true;
  return false;
}

/** Yields the records that have no lease. */
async function* lasting(store: Store, prefix: string): AsyncGenerator<SnapshotRecord> {
  for await (const { items } of pages(store, prefix))
    for (const { key, value, lease } of items) if (lease === undefined) yield { key, value };
}

function isOwn(key: string): boolean {
  return (
    prefixes.some((prefix) => key.startsWith(prefix)) && !leftOut.some((prefix) => key.startsWith(prefix))
  );
}
