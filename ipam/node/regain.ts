/**
 * Claims again the addresses of the journal that the store does not know, as far as nobody has taken them. Pure.
 *
 * These are all addresses after the end of a lease, and some after a restore (authority/confirm-claims.ts). The servers owe such
 * a node nothing. It claims each block and static address like a free one, so the transaction of every claim decides
 * (authority/block-claims.ts). A machine without that journal therefore inherits nothing, whatever its name.
 *
 * Invariants:
 * - From `beginRegain` to the last `endRegain` the node is fenced, also after a restart, and no renewal opens the fence.
 * - A void claim gives no address. The node is not fenced meanwhile, so its other containers notice nothing.
 * - An address lease goes only if the address has another owner. If the servers refuse it for another reason, it stays under
 *   a void claim, and each join asks again.
 * - The journal names the new epoch before the first claim, so that an interrupted node continues that lease.
 * - `epoch` in the journal changes last.
 */
import type { Cidr, Ip } from "../../base/addr/index.ts";
import { type AddressLease, type BlockClaim, isSameOwner, type StaticClaim } from "../plan/claims.ts";
import type { Concession } from "../recovery/index.ts";
import { holdsIp, isEmptyBlock } from "./block.ts";
import type { JournalChange } from "./lease-journal.ts";
import type { NodeEffect } from "./node-messages.ts";
import { blockHolding, type NodeState, type StateDraft } from "./node-state.ts";

/** Maximum number of changes per step, because the journal limits a commit. */
export const changesPerStepMax = 16;
/** No store uses this epoch. */
const voidEpoch = 0;

export function isVoid(claim: BlockClaim | StaticClaim): boolean {
  return claim.epoch === voidEpoch;
}

/** Marks the claims of these prefixes as unknown to the store. An empty block is not worth another claim. */
export function voidClaims(draft: StateDraft, prefixes: readonly (Cidr | Ip)[]): void {
  for (const prefix of prefixes) {
    const block = draft.state.blocks.get(prefix as Cidr);
    const single = draft.state.statics.get(prefix as Ip);
    if (block && isEmptyBlock(block)) draft.drop("block", prefix);
    else if (block) draft.put({ kind: "block", ...voided(block.claim) });
    if (single) draft.put({ kind: "static", ...voided(single.claim) });
  }
}

/** Drops the leases of addresses that other containers have, without a quarantine. */
export function dropTaken(draft: StateDraft, taken: Concession["taken"]): void {
  for (const { ip, owner } of taken) {
    const lease = draft.state.leases.get(ip);
    if (lease && isSameOwner(lease.owner, owner)) draft.drop("lease", ip);
  }
}

/** True until the node is in the epoch, and has dropped the `taken` addresses and the claims that it no longer needs. */
export function isEntering(state: NodeState, epoch: number, taken: ReadonlySet<Ip>): boolean {
  const { nodeLease } = state;
  if (nodeLease?.nextEpoch !== undefined) return nodeLease.nextEpoch === epoch;
  return nodeLease?.epoch === epoch && !changesToEnter(state, epoch, taken).next().done;
}

export function beginRegain(draft: StateDraft, nextEpoch: number): void {
  const { nodeLease } = draft.state;
  if (!nodeLease || nodeLease.nextEpoch === nextEpoch) return;
  draft.put({ kind: "term", epoch: nodeLease.epoch, reclaimAfterMs: nodeLease.reclaimAfterMs, nextEpoch });
}

/** Returns the blocks that the node has not yet claimed in the new epoch. */
export function blocksToRegain({ blocks }: NodeState, epoch: number): readonly BlockClaim[] {
  return [...blocks.values()].flatMap(({ claim, releasing }) =>
    releasing || claim.epoch === epoch ? [] : claim,
  );
}

/** Returns the leases that need a claim of their own: static ones, and those whose block is lost or reserves them. */
export function uncoveredLeases(state: NodeState, epoch: number): readonly AddressLease[] {
  return [...state.leases.values()].filter((lease) => !isCovered(state, lease, epoch));
}

export function regained(draft: StateDraft, claim: BlockClaim | StaticClaim): void {
  const { epoch, nextEpoch = epoch } = draft.state.nodeLease ?? {};
  if (claim.epoch !== nextEpoch) return;
  if ("cidr" in claim) draft.put({ kind: "block", claim, releasing: false });
  else draft.put({ kind: "static", claim, releasing: false });
}

/** Makes the next changes, and answers with the leases that they drop. The last step enters the epoch. */
export function endRegain(
  draft: StateDraft,
  epoch: number,
  reclaimAfterMs: number,
  taken: ReadonlySet<Ip>,
): readonly NodeEffect[] {
  const { state } = draft;
  if (!isEntering(state, epoch, taken)) return [];
  const changes = [...changesToEnter(state, epoch, taken).take(changesPerStepMax)];
  for (const change of changes) draft.apply(change);
  if (changes.length < changesPerStepMax && state.nodeLease?.nextEpoch === epoch)
    draft.put({ kind: "term", epoch, reclaimAfterMs });
  const leases = [...state.leases.values()].filter(({ ip }) => !draft.state.leases.has(ip));
  return [{ kind: "answer", leases }];
}

function* changesToEnter(state: NodeState, epoch: number, taken: ReadonlySet<Ip>): Generator<JournalChange> {
  const unclaimed: Ip[] = [];
  for (const lease of state.leases.values()) {
    const hasClaim = isCovered(state, lease, epoch);
    if (!hasClaim && taken.has(lease.ip)) {
      yield { op: "drop", kind: "lease", id: lease.ip };
      continue;
    }
    if (!hasClaim) unclaimed.push(lease.ip);
    if (lease.epoch !== epoch) yield { op: "put", record: { kind: "lease", lease: { ...lease, epoch } } };
  }
  for (const quarantine of state.quarantined.values())
    if (!isCovered(state, quarantine, epoch)) yield { op: "drop", kind: "rest", id: quarantine.ip };
  for (const { claim } of state.statics.values()) {
    if (claim.epoch === epoch) continue;
    if (!unclaimed.includes(claim.ip)) yield { op: "drop", kind: "static", id: claim.ip };
    else if (!isVoid(claim)) yield { op: "put", record: { kind: "static", ...voided(claim) } };
  }
  for (const block of state.blocks.values()) {
    const { claim } = block;
    if (claim.epoch === epoch) continue;
    if (!unclaimed.some((ip) => holdsIp(block, ip))) yield { op: "drop", kind: "block", id: claim.cidr };
    else if (!isVoid(claim)) yield { op: "put", record: { kind: "block", ...voided(claim) } };
  }
}

function voided<Claim extends BlockClaim | StaticClaim>(claim: Claim) {
  return { claim: { ...claim, epoch: voidEpoch }, releasing: false };
}

/** A regained block may reserve an address that another node has claimed meanwhile. */
function isCovered(state: NodeState, { ip, network }: { ip: Ip; network: string }, epoch: number): boolean {
  const isCurrent = (claim: BlockClaim | StaticClaim | undefined) =>
    claim?.epoch === epoch && claim.network === network;
  const block = blockHolding(state, ip)?.claim;
  return isCurrent(state.statics.get(ip)?.claim) || (isCurrent(block) && !block?.reserved.includes(ip));
}
