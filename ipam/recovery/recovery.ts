/**
 * Recovers an address plan from the nodes, for a store that was lost or restored from an older copy. The
 * operator takes three steps: `begin`, before a server accepts a node; a review of the nodes' inventories; and
 * `finish`, which adopts them. A join that proves the store to be old begins a recovery too (authority/older-store.ts).
 *
 * Until the last transaction of `finish`, no node can join and no claim succeeds. An interrupted `finish` is
 * repeated from the start, with the same result once the nodes have reported again.
 *
 * Always holds: no step takes an address from a container of a node that the operator has not named, unless another
 * container has it.
 */

import type { Clock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { tenantsPrefix } from "../../base/tenancy/index.ts";
import { count } from "../../base/text/index.ts";
import {
  encodeRecord,
  putRecord,
  readAll,
  type Store,
  type StoreItem,
  type Write,
} from "../../store/index.ts";
import type { BlockClaim, NodeLease, StaticClaim } from "../plan/claims.ts";
import type { NetworkRecord } from "../plan/network.ts";
import { readRecords, readStored, readTogether, transaction } from "../plan/plan-reader.ts";
import { ipamKeys } from "../plan/records.ts";
import type { Concession, NodeConcession } from "./concessions.ts";
import { type NodeInventory, readInventory } from "./inventory.ts";
import { type Plan, type Rebuilt, rebuild } from "./rebuild.ts";
import { type GivenUp, offsetAbove, type RecoveryMark } from "./recovery-mark.ts";

/**
 * Maximum number of writes per transaction, because stores limit it (Consul: 64 operations, including those of
 * the mark).
 */
const writesPerTxn = 40;
/** Concessions need all inventories, so a server reuses them for this time per node. Its load then grows only linearly. */
const concessionsKeptPerNodeMs = 20;

/** An inventory as it is stored. */
export interface ReportedInventory extends NodeInventory {
  readonly atMs: number;
  /** The node's record for the catalog; this module does not interpret it. */
  readonly record: unknown;
}

/** The server's knowledge of a node that reports, apart from the inventory. */
export interface Reporter extends Pick<NodeInventory, "tenant" | "renewal"> {
  readonly catalogEpoch?: number | undefined;
}

export interface RecoveryStatus {
  readonly phase: "none" | RecoveryMark["phase"];
  /** Unix time at which the recovery in progress began. */
  readonly sinceMs?: number;
  readonly reported: readonly ReportedInventory[];
  readonly rebuilt: Rebuilt | undefined;
}

export class Recovery {
  readonly #store: Store;
  readonly #clock: Clock;
  readonly #startRevision: number;
  #concessions: { untilMs: number; readonly all: Promise<readonly NodeConcession[]> } | undefined;

  /**
   * @param startRevision the store's revision at the start of this server. Earlier reports count as missing, because they may
   * have come back with a snapshot. Running nodes repeat theirs within seconds, and revisions need no common clock.
   */
  constructor(store: Store, clock: Clock, startRevision = 0) {
    this.#startRevision = startRevision;
    this.#store = store;
    this.#clock = clock;
  }

  /** Starts a recovery. Does nothing while one is in progress. */
  async begin(): Promise<void> {
    const stored = await this.#mark();
    if (stored.mark?.phase === "gathering") return;
    const mark: RecoveryMark = {
      phase: "gathering",
      sinceMs: this.#clock.wallMs(),
      offset: offsetAbove([stored.mark?.offset ?? 0]),
    };
    await this.#store.txn(transaction([stored.unchanged], [putRecord(ipamKeys.recovery, mark)]));
  }

  /**
   * Stores a node's inventory, replacing an earlier one, and returns what the node must give up. @throws IPAM_RECOVERY_STATE, IPAM_REQUEST_INVALID,
   * IPAM_LIMIT
   */
  async restate(
    node: string,
    text: string,
    record: unknown,
    { tenant, renewal, catalogEpoch = 0 }: Reporter = {},
  ): Promise<Concession | undefined> {
    const { used, ...inventory } = readInventory(node, text);
    // The catalog would refuse an expired lease that a later one has replaced, so such a node keeps nothing.
    const isReplaced = inventory.hasLeft && inventory.epoch < catalogEpoch;
    const { unchanged } = await this.#gathering(`record the addresses of node "${node}"`);
    const reported: ReportedInventory = {
      ...inventory,
      ...(used && !isReplaced && { used }),
      tenant,
      renewal,
      atMs: this.#clock.wallMs(),
      record,
    };
    await this.#store.txn(transaction([unchanged], [putRecord(ipamKeys.restatedBy(node), reported)]));
    const own = (await this.#recentConcessions()).filter((each) => each.node === node);
    if (own.length === 0) return undefined;
    return { prefixes: own.flatMap(({ prefixes }) => prefixes), taken: own.flatMap(({ taken }) => taken) };
  }

  async status(gone: readonly string[] = []): Promise<RecoveryStatus> {
    const { mark } = await this.#mark();
    if (mark?.phase !== "gathering")
      return { phase: mark?.phase ?? "none", reported: [], rebuilt: undefined };
    const { phase, sinceMs } = mark;
    const reported: ReportedInventory[] = [];
    const outdated: ReportedInventory[] = [];
    for (const { item, record } of await readStored<ReportedInventory>(this.#store, ipamKeys.restated))
      (item.modRevision > this.#startRevision ? reported : outdated).push(record);
    const rebuilt = rebuild(await this.#storedPlan(), reported, new Set(gone), outdated);
    return { phase, sinceMs, reported, rebuilt };
  }

  /**
   * Adopts the inventories. `gone`: nodes that the operator confirms to have no running container; their
   * addresses become free. `enroll` is called before any node can join, with the adopted nodes and with all that are not gone.
   * @throws IPAM_RECOVERY_STATE, IPAM_RECOVERY_CONFLICT
   */
  async finish(
    gone: readonly string[],
    enroll: (nodes: readonly ReportedInventory[], witnesses: readonly ReportedInventory[]) => Promise<void>,
  ): Promise<RecoveryStatus> {
    const action = "finish the recovery";
    const { unchanged, offset } = await this.#gathering(action);
    const before = await this.status(gone);
    const { rebuilt, reported } = before;
    if (!rebuilt) throw notGathering(action);
    if (reported.length === 0 && gone.length === 0 && rebuilt.missing.length === 0) throw noReports();
    assertComplete(rebuilt);
    const desired = keysOf(rebuilt.plan);
    const stored = await this.#planItems();
    // These come first, because the new networks remove the evidence.
    const writes = rebuilt.superseded.map((name): Write => ({ op: "delete", key: tenantsPrefix + name }));
    for (const { key } of stored) if (!desired.has(key)) writes.push({ op: "delete", key });
    for (const [key, record] of desired) writes.push(putRecord(key, record));
    const left = reported.filter(({ hasLeft, used }) => hasLeft && !used).map(({ node }) => node);
    await this.#guarded(unchanged, [...writes, ...this.#giveUp([...gone, ...left])], action);
    const confirmedGone = new Set(gone);
    const witnesses = reported.filter(({ node }) => !confirmedGone.has(node));
    await enroll(
      witnesses.filter(({ hasLeft }) => !hasLeft),
      witnesses,
    );
    const done: RecoveryMark = { phase: "done", offset: Math.max(offset, rebuilt.offset) };
    const lastCreatedAtMs = Math.max(0, ...rebuilt.plan.networks.map(({ createdAtMs }) => createdAtMs));
    await this.#guarded(
      unchanged,
      [
        putRecord(ipamKeys.recovery, done),
        putRecord(ipamKeys.plan, { lastCreatedAtMs }),
        { op: "deletePrefix", prefix: ipamKeys.restated },
      ],
      action,
    );
    return before;
  }

  /**
   * Lets the nodes in `gone` give up the addresses that they have from another store, and ends a recovery in progress
   * without adopting any. `gone` must then name every known node that may hold addresses. @throws IPAM_RECOVERY_STATE
   */
  async cancel(gone: readonly string[] = []): Promise<void> {
    const action = "cancel the recovery";
    const { mark, unchanged } = await this.#mark();
    if (mark?.phase !== "gathering") {
      if (gone.length === 0) throw notGathering(action);
      return this.#guarded(unchanged, this.#giveUp(gone), action);
    }
    const { reported, rebuilt } = await this.status();
    const holding = reported.filter(
      ({ blocks, statics, used = [] }) => blocks.length + statics.length + used.length > 0,
    );
    const affected = [...holding.map(({ node }) => node), ...(rebuilt?.missing ?? [])];
    const confirmed = new Set(gone);
    if (affected.some((node) => !confirmed.has(node))) throw unconfirmed(affected);
    await this.#guarded(unchanged, this.#giveUp(gone), action);
    const done: RecoveryMark = { phase: "done", offset: Math.max(mark.offset, rebuilt?.offset ?? 0) };
    await this.#guarded(
      unchanged,
      [putRecord(ipamKeys.recovery, done), { op: "deletePrefix", prefix: ipamKeys.restated }],
      action,
    );
  }

  #recentConcessions(): Promise<readonly NodeConcession[]> {
    if (this.#concessions && this.#clock.monotonicMs() < this.#concessions.untilMs)
      return this.#concessions.all;
    let keptMs = 0;
    const all = this.status()
      .then(({ reported, rebuilt }) => {
        keptMs = reported.length * concessionsKeptPerNodeMs;
        return rebuilt?.concessions ?? [];
      })
      .finally(() => {
        recent.untilMs = this.#clock.monotonicMs() + keptMs;
      });
    const recent = { untilMs: Number.POSITIVE_INFINITY, all };
    this.#concessions = recent;
    return all;
  }

  #giveUp(nodes: readonly string[]): Write[] {
    const value = encodeRecord({ storeId: this.#store.id } satisfies GivenUp);
    return [...new Set(nodes)].map((node) => ({ op: "put", key: ipamKeys.givenUpBy(node), value }));
  }

  async #mark() {
    const snapshot = await readTogether(this.#store, [ipamKeys.recovery]);
    return {
      mark: snapshot.get<RecoveryMark>(ipamKeys.recovery),
      unchanged: snapshot.unchanged(ipamKeys.recovery),
    };
  }

  async #gathering(action: string) {
    const { mark, unchanged } = await this.#mark();
    if (mark?.phase !== "gathering") throw notGathering(action);
    return { unchanged, offset: mark.offset };
  }

  async #guarded(
    unchanged: Parameters<typeof transaction>[0][number],
    writes: readonly Write[],
    action: string,
  ): Promise<void> {
    for (let at = 0; at < writes.length; at += writesPerTxn) {
      const { succeeded } = await this.#store.txn(
        transaction([unchanged], writes.slice(at, at + writesPerTxn)),
      );
      if (!succeeded) throw notGathering(action);
    }
  }

  async #storedPlan(): Promise<Plan> {
    return {
      networks: await readRecords<NetworkRecord>(this.#store, ipamKeys.networks),
      nodeLeases: await readRecords<NodeLease>(this.#store, ipamKeys.nodes),
      retired: await readRecords<NodeLease>(this.#store, ipamKeys.retired),
      blocks: await readRecords<BlockClaim>(this.#store, ipamKeys.blocks),
      statics: await readRecords<StaticClaim>(this.#store, ipamKeys.statics),
    };
  }

  async #planItems(): Promise<readonly StoreItem[]> {
    const { networks, nodes, retired, blocks, statics, holds } = ipamKeys;
    return (await readAll(this.#store, [networks, nodes, retired, blocks, statics, holds])).items;
  }
}

/** Returns all records of the plan by key. */
function keysOf({ networks, nodeLeases, retired, blocks, statics }: Plan): ReadonlyMap<string, unknown> {
  const holds = Map.groupBy(statics, ({ network, block }) => ipamKeys.hold(network, block));
  return new Map<string, unknown>([
    ...networks.map((network) => [ipamKeys.network(network.name), network] as const),
    ...nodeLeases.map((nodeLease) => [ipamKeys.node(nodeLease.node), nodeLease] as const),
    ...retired.map(
      (nodeLease) => [ipamKeys.retiredNodeLease(nodeLease.node, nodeLease.epoch), nodeLease] as const,
    ),
    ...[...holds].map(([key, claims]) => [key, { ips: claims.map(({ ip }) => ip) }] as const),
    ...statics.map((claim) => [ipamKeys.static(claim.network, claim.ip), claim] as const),
    ...blocks.map((claim) => [ipamKeys.block(claim.network, claim.cidr), claim] as const),
  ]);
}

function assertComplete({ conflicts, concessions, missing }: Rebuilt): void {
  const [first] = conflicts;
  if (first) {
    const fix = "stop the containers of one node and confirm that with --gone NODE";
    throw new FabricError(
      "IPAM_RECOVERY_CONFLICT",
      `finish the recovery: ${first.why}${conflicts.length > 1 ? `, and ${conflicts.length - 1} more` : ""}; ${concessions.length > 0 ? `try again in 30 s, and if the conflict stays, ${fix}` : fix}`,
      { details: { conflicts: conflicts.slice(0, 20) } },
    );
  }
  if (missing.length > 0) {
    const shown = missing.slice(0, 5).join(", ");
    throw new FabricError(
      "IPAM_RECOVERY_STATE",
      `finish the recovery: ${count(missing.length, "node has", "nodes have")} not reported yet (${shown}${missing.length > 5 ? ", …" : ""}); wait for them, or confirm with --gone NODE that no container of a node runs`,
      { details: { missing: missing.slice(0, 100) } },
    );
  }
}

/** An empty store knows no node, so that none is missing proves nothing. */
function noReports(): FabricError {
  return new FabricError(
    "IPAM_RECOVERY_STATE",
    "finish the recovery: no node has reported, so no container would keep its address; see `heddle recover status`",
  );
}

function unconfirmed(nodes: readonly string[]): FabricError {
  return new FabricError(
    "IPAM_RECOVERY_STATE",
    `cancel the recovery: the containers of ${count(nodes.length, "node")} would lose their addresses; see \`heddle recover status\`, or confirm that with --gone ${nodes.join(" ")}`,
    { details: { nodes: nodes.slice(0, 100) } },
  );
}

function notGathering(action: string): FabricError {
  return new FabricError(
    "IPAM_RECOVERY_STATE",
    `${action}: no recovery is in progress; stop all servers and run \`heddle recover begin\``,
  );
}
