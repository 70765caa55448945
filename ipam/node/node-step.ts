/**
 * The node's allocator as a pure function: `step(state, input, context) → { state, changes, effects }`. The
 * caller first writes `changes` to its journal, then adopts the new state and performs the effects. If the
 * journal fails, it does neither.
 */

import type { BootInstant } from "../boot-clock.ts";
import { marginOf } from "../fence.ts";
import { type AddressLease, type BlockClaim, isSameOwner, type LeaseOwner } from "../plan/claims.ts";
import { holdsIp, isEmptyBlock } from "./block.ts";
import type { JournalChange } from "./lease-journal.ts";
import { allocate } from "./node-allocate.ts";
import type { NodeEffect, NodeInput } from "./node-messages.ts";
import { type NodeState, StateDraft, type StepContext } from "./node-state.ts";
import { beginRegain, dropTaken, endRegain, regained, voidClaims } from "./regain.ts";

export interface NodeStep {
  readonly state: NodeState;
  readonly changes: readonly JournalChange[];
  readonly effects: readonly NodeEffect[];
}

/** Maximum number of quarantines ended, or blocks released, per step, because the journal limits a commit. */
const endingsPerStepMax = 24;
const removalsPerStepMax = 16;
/**
 * Minimum time between two journaled renewals; at most the margin of the lease. An older one on disk only shortens the
 * time after a restart.
 */
export const renewalJournalIntervalMs = 5 * 60 * 1000;

export function step(before: NodeState, input: NodeInput, context: StepContext): NodeStep {
  const draft = new StateDraft(before, context);
  endQuarantines(draft, context);
  const effects = [...dispatch(draft, input, context)];
  return { state: draft.state, changes: draft.changes, effects };
}

function dispatch(draft: StateDraft, input: NodeInput, context: StepContext): readonly NodeEffect[] {
  switch (input.kind) {
    case "allocate":
      return allocate(draft, input, context);
    case "release":
      return [{ kind: "answer", leases: release(draft, input.network, input.owner) }];
    case "block claimed":
      if (isNewClaim(draft.state, input.claim, draft.state.blocks.get(input.claim.cidr)?.claim)) {
        draft.put({ kind: "block", claim: input.claim, releasing: false });
      }
      return [];
    case "static claimed":
      if (isNewClaim(draft.state, input.claim, draft.state.statics.get(input.claim.ip)?.claim)) {
        draft.put({ kind: "static", claim: input.claim, releasing: false });
      }
      return [];
    case "abandon":
      return abandon(draft, input.network, input.owner);
    case "block released":
      if (draft.state.blocks.get(input.claim.cidr)?.claim.serial === input.claim.serial) {
        draft.drop("block", input.claim.cidr);
      }
      return [];
    case "static released":
      if (draft.state.statics.get(input.claim.ip)?.claim.serial === input.claim.serial) {
        draft.drop("static", input.claim.ip);
      }
      return [];
    case "surrender":
      return surrender(draft, input);
    case "renewed":
      journalRenewal(draft, context);
      return [];
    case "fence":
      return fence(draft, input.epoch, input.reclaimAfterMs);
    case "void":
      voidClaims(draft, input.prefixes);
      return [];
    case "taken":
      dropTaken(draft, input.taken);
      return [];
    case "begin regain":
      beginRegain(draft, input.epoch);
      return [];
    case "regained":
      regained(draft, input.claim);
      return [];
    case "end regain":
      return endRegain(draft, input.epoch, input.reclaimAfterMs, input.taken);
    case "tick":
      journalRenewal(draft, context);
      giveUp(draft, input.removed);
      return pendingReleases(draft.state);
    default:
      return input satisfies never;
  }
}

type AnyClaim = Pick<BlockClaim, "epoch" | "serial">;

/** True for a claim of the node's epoch that is later than the known one under the same key, which is then void. */
function isNewClaim(state: NodeState, claim: AnyClaim, known: AnyClaim | undefined): boolean {
  return claim.epoch === state.nodeLease?.epoch && claim.serial > (known?.serial ?? 0);
}

function endQuarantines(draft: StateDraft, { nowMs, holding }: StepContext): void {
  const over = draft.state.quarantined
    .values()
    .filter(({ untilMs, network }) => untilMs <= nowMs && !holding?.has(network));
  for (const quarantine of [...over.take(endingsPerStepMax)]) {
    draft.drop("rest", quarantine.ip);
    const staticLease = draft.state.statics.get(quarantine.ip);
    if (staticLease) draft.put({ kind: "static", claim: staticLease.claim, releasing: true });
  }
}

function release(draft: StateDraft, network: string | undefined, owner: LeaseOwner): readonly AddressLease[] {
  const leases = [...draft.state.leases.values()].filter(
    (lease) => isSameOwner(lease.owner, owner) && (network === undefined || lease.network === network),
  );
  for (const { ip, pool, network: name } of leases) {
    draft.drop("lease", ip);
    draft.put({ kind: "rest", network: name, pool, ip, owner });
  }
  return leases;
}

/** Releases the addresses without a quarantine, because no container ever had them. */
function abandon(draft: StateDraft, network: string, owner: LeaseOwner): readonly NodeEffect[] {
  const { statics, leases, quarantined } = draft.state;
  const unused = [...statics.values()].filter(
    ({ claim, releasing }) =>
      !releasing &&
      claim.network === network &&
      isSameOwner(claim.owner, owner) &&
      !leases.has(claim.ip) &&
      !quarantined.has(claim.ip),
  );
  for (const { claim } of unused) draft.put({ kind: "static", claim, releasing: true });
  return unused.map(({ claim }) => ({ kind: "release static", claim }));
}

/**
 * Releases empty blocks. A block with addresses in quarantine is not empty, because another node must not use
 * them yet.
 */
function surrender(
  draft: StateDraft,
  { network, keep, kept = new Set() }: Extract<NodeInput, { kind: "surrender" }>,
): readonly NodeEffect[] {
  if (draft.state.nodeLease?.nextEpoch !== undefined) return [];
  const usable = [...draft.state.blocks.values()].filter(
    (block) => !block.releasing && (network === undefined || block.claim.network === network),
  );
  const given: BlockClaim[] = [];
  for (const blocks of Map.groupBy(usable, (block) => block.claim.pool).values()) {
    const empty = blocks.filter(
      (block) => isEmptyBlock(block) && !kept.values().some((ip) => holdsIp(block, ip)),
    );
    const hasRoom = blocks.some((block) => block.free > 0 && !empty.includes(block));
    given.push(...empty.slice(hasRoom ? 0 : keep).map((block) => block.claim));
  }
  const now = given.slice(0, endingsPerStepMax);
  for (const claim of now) draft.put({ kind: "block", claim, releasing: true });
  return now.map((claim) => ({ kind: "release block", claim }));
}

/** An outdated view costs only an empty block, because the servers confirm the release like any other. */
function giveUp(draft: StateDraft, removed: readonly BlockClaim[]): void {
  const empty = removed.filter((claim) => {
    const block = draft.state.blocks.get(claim.cidr);
    return block?.claim === claim && !block.releasing && isEmptyBlock(block);
  });
  for (const claim of empty.slice(0, removalsPerStepMax))
    draft.put({ kind: "block", claim, releasing: true });
}

function journalRenewal(draft: StateDraft, context: StepContext): void {
  const { nodeLease } = draft.state;
  if (nodeLease?.renewedAtMs === undefined) return;
  const { epoch, reclaimAfterMs, renewedAtMs, journaledAtMs = Number.NEGATIVE_INFINITY } = nodeLease;
  if (renewedAtMs - journaledAtMs >= Math.min(renewalJournalIntervalMs, marginOf(reclaimAfterMs)))
    draft.put({ kind: "term", epoch, reclaimAfterMs, renewed: bootInstantAt(context, renewedAtMs) });
}

/** Enters a new epoch. `renewed` reports the renewal of the new lease afterwards. */
function fence(draft: StateDraft, epoch: number, reclaimAfterMs: number): readonly NodeEffect[] {
  const { nodeLease } = draft.state;
  if (nodeLease?.epoch === epoch && nodeLease.nextEpoch === undefined)
    return [{ kind: "answer", leases: [] }];
  const leases = [...draft.state.leases.values()];
  draft.apply({ op: "clear" });
  draft.put({ kind: "term", epoch, reclaimAfterMs });
  return [{ kind: "answer", leases }];
}

function pendingReleases(state: NodeState): readonly NodeEffect[] {
  const blocks = [...state.blocks.values()].filter((block) => block.releasing);
  const statics = [...state.statics.values()].filter((staticLease) => staticLease.releasing);
  return [
    ...blocks.map(({ claim }) => ({ kind: "release block", claim }) as const),
    ...statics.map(({ claim }) => ({ kind: "release static", claim }) as const),
  ];
}

function bootInstantAt(context: StepContext, atMs: number): BootInstant {
  const agoMs = context.nowMs - atMs;
  const { bootId, steadyMs, uptimeMs } = context.boot;
  return { bootId, steadyMs: steadyMs - agoMs, uptimeMs: uptimeMs - agoMs };
}
