/**
 * Claims of single, explicitly requested addresses outside the node's blocks.
 *
 * A static claim and a block claim have different keys but must detect each other. Both compare the block's
 * hold record. A static claim writes its address there, and requires that the block is unclaimed or the node's
 * own. A block claim requires an unchanged hold record and reserves the addresses in it.
 *
 * The owner of a pinned address (pins.ts) also gets it from an earlier lease of its own node, and from a block that has reserved it.
 */

import type { Ip } from "../../base/addr/index.ts";
import { type Operation, putRecord, type Store } from "../../store/index.ts";
import {
  type BlockClaim,
  isSameOwner,
  type LeaseOwner,
  type NodeLease,
  type StaticClaim,
  showOwner,
} from "../plan/claims.ts";
import { poolOf } from "../plan/network.ts";
import { decide, readTogether, transaction } from "../plan/plan-reader.ts";
import { blockOfIp, isUsable } from "../plan/pool-layout.ts";
import { ipamKeys } from "../plan/records.ts";
import { inOtherBlock, inUse, reservedAddress } from "../plan/refusals.ts";
import { offsetOf } from "../recovery/index.ts";
import { type BlockHold, isSameClaim, liveNetwork } from "./block-claims.ts";
import { checkNodeLease } from "./node-leases.ts";
import type { BlockPins } from "./pins.ts";

export interface ClaimStaticRequest {
  readonly network: string;
  readonly ip: Ip;
  readonly owner: LeaseOwner;
}

/**
 * Idempotent for the same node, epoch and owner.
 * @throws IPAM_STALE_EPOCH, IPAM_NETWORK_NOT_FOUND, IPAM_ADDRESS_OUTSIDE, IPAM_ADDRESS_RESERVED, IPAM_ADDRESS_IN_USE
 */
export async function claimStatic(
  store: Store,
  node: string,
  epoch: number,
  request: ClaimStaticRequest,
): Promise<StaticClaim> {
  const { network: name, ip, owner } = request;
  return decide(store, `claim address ${ip} for node "${node}"`, async () => {
    const networkKey = ipamKeys.network(name);
    const network = liveNetwork(await readTogether(store, [networkKey]), name);
    const pool = poolOf(network, ip);
    if (!isUsable(pool, ip)) throw reservedAddress(name, ip);
    const block = blockOfIp(pool, ip);
    const keys = {
      nodeLease: ipamKeys.node(node),
      network: networkKey,
      static: ipamKeys.static(name, ip),
      block: ipamKeys.block(name, block),
      hold: ipamKeys.hold(name, block),
      pins: ipamKeys.pins(name, block),
      recovery: ipamKeys.recovery,
    };
    const snapshot = await readTogether(store, Object.values(keys));
    const offset = offsetOf(snapshot, `claim address ${ip} for node "${node}"`);
    checkNodeLease(snapshot.get<NodeLease>(keys.nodeLease), node, epoch);
    const again = liveNetwork(snapshot, name);
    if (again.createdAtMs !== network.createdAtMs) return { kind: "again" };
    const existing = snapshot.get<StaticClaim>(keys.static);
    const isOwn = existing?.node === node && isSameOwner(existing.owner, owner);
    if (isOwn && existing.epoch === epoch) return { kind: "answer", answer: existing };
    const pinnedTo = snapshot.get<BlockPins>(keys.pins)?.[ip];
    const isPinned = pinnedTo === owner.containerId;
    if (pinnedTo !== undefined && !isPinned) throw inUse(ip, name, "it is the fixed address of a peer");
    if (existing && !(isOwn && isPinned)) {
      throw inUse(
        ip,
        name,
        `container ${showOwner(existing.owner)} of node "${existing.node}" holds it`,
        existing.node,
      );
    }
    const holder = snapshot.get<BlockClaim>(keys.block);
    const isLeft = isPinned && (holder?.node === node || holder?.reserved.includes(ip));
    if (holder && !isLeft && (holder.node !== node || holder.epoch !== epoch)) {
      throw inOtherBlock(ip, name, block, holder.node);
    }
    const claim: StaticClaim = {
      network: name,
      pool: pool.cidr,
      block,
      ip,
      node,
      epoch,
      serial: snapshot.revision + 1 + offset,
      owner,
    };
    const hold = snapshot.get<BlockHold>(keys.hold);
    return {
      kind: "write",
      txn: transaction(
        Object.values(keys).map((key) => snapshot.unchanged(key)),
        [
          putRecord(keys.static, claim),
          putRecord(keys.hold, { ips: [...new Set([...(hold?.ips ?? []), ip])] }),
        ],
      ),
      answer: () => claim,
    };
  });
}

/** Releases an address. Does nothing if that claim no longer exists. */
export async function releaseStatic(store: Store, claim: StaticClaim): Promise<void> {
  const key = ipamKeys.static(claim.network, claim.ip);
  const holdKey = ipamKeys.hold(claim.network, claim.block);
  await decide(store, `release address ${claim.ip}`, async () => {
    const snapshot = await readTogether(store, [key, holdKey]);
    const stored = snapshot.get<StaticClaim>(key);
    if (!stored || !isSameClaim(stored, claim)) return { kind: "answer", answer: undefined };
    const ips = (snapshot.get<BlockHold>(holdKey)?.ips ?? []).filter((ip) => ip !== claim.ip);
    const updateHold: Operation =
      ips.length === 0 ? { op: "delete", key: holdKey } : putRecord(holdKey, { ips });
    return {
      kind: "write",
      txn: transaction(
        [snapshot.unchanged(key), snapshot.unchanged(holdKey)],
        [{ op: "delete", key }, updateHold],
      ),
      answer: () => undefined,
    };
  });
}
