/**
 * Decides one allocation from the node's own state. Either every family of the request gets its address in one
 * step, or nothing changes and the effects state what to claim first. So an allocation is never partial.
 */

import {
  type Cidr,
  cidrContainsCidr,
  cidrFamily,
  type Family,
  familyOf,
  type Ip,
} from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { fencedError, fenceStatus } from "../fence.ts";
import {
  type AddressLease,
  type AllocateRequest,
  isSameOwner,
  type LeaseOwner,
  showOwner,
} from "../plan/claims.ts";
import { familiesOf, type NetworkRecord, poolOf, poolsOfFamily } from "../plan/network.ts";
import { isUsable } from "../plan/pool-layout.ts";
import { inUse, networkNotFound, reservedAddress } from "../plan/refusals.ts";
import { type Block, cellOf, nextFree } from "./block.ts";
import type { NodeEffect, NodeInput } from "./node-messages.ts";
import { blockHolding, type NodeState, type StateDraft, type StepContext } from "./node-state.ts";
import { isVoid } from "./regain.ts";

/** Maximum length of a container id or interface name. */
export const ownerTextMax = 256;

type Choice =
  | { readonly kind: "take"; readonly ip: Ip; readonly isStatic: boolean }
  | { readonly kind: "have"; readonly lease: AddressLease }
  | { readonly kind: "need"; readonly effect: NodeEffect };

export function allocate(
  draft: StateDraft,
  { request, network, kept }: Extract<NodeInput, { kind: "allocate" }>,
  context: StepContext,
): readonly NodeEffect[] {
  try {
    const action = `allocate address in network "${request.network}" for ${showOwner(request.owner)}`;
    const fence = fenceStatus(draft.state.nodeLease, context.nowMs, context.marginMs);
    if (fence.kind === "fenced") throw fencedError(action, fence.why);
    if (!network || network.deleting) throw networkNotFound("use", request.network);
    const picks = requestedFamilies(network, request).map((family) =>
      pick(draft.state, network, request, family, kept),
    );
    const needs = picks.flatMap((one) => (one.kind === "need" ? [one.effect] : []));
    if (needs.length > 0) return needs;
    const leases = picks.flatMap((one) => {
      if (one.kind !== "take") return one.kind === "have" ? [one.lease] : [];
      const lease: AddressLease = {
        network: network.name,
        ip: one.ip,
        pool: poolOf(network, one.ip).cidr,
        owner: request.owner,
        epoch: fence.epoch,
        allocatedAtMs: context.wallMs,
        isStatic: one.isStatic,
      };
      if (draft.state.quarantined.has(one.ip)) draft.drop("rest", one.ip);
      draft.put({ kind: "lease", lease });
      return [lease];
    });
    return [{ kind: "answer", leases }];
  } catch (error) {
    if (!(error instanceof FabricError)) throw error;
    return [{ kind: "refuse", error }];
  }
}

/** @throws IPAM_REQUEST_INVALID */
function requestedFamilies(network: NetworkRecord, request: AllocateRequest): readonly Family[] {
  const invalid = (why: string) =>
    new FabricError(
      "IPAM_REQUEST_INVALID",
      `allocate address in network "${network.name}" for ${showOwner(request.owner)}: ${why}`,
    );
  const { containerId, ifname } = request.owner;
  if ([containerId, ifname].some((text) => text.length < 1 || text.length > ownerTextMax)) {
    throw invalid(`container id and interface name must have 1-${ownerTextMax} characters`);
  }
  const named = (request.addresses ?? []).map(familyOf);
  if (new Set(named).size < named.length) throw invalid("ask for at most one address of each family");
  const families = new Set([...(request.families ?? familiesOf(network)), ...named]);
  for (const family of families) {
    if (poolsOfFamily(network, family).length === 0 && !named.includes(family)) {
      throw invalid(`the network has no IPv${family} pool`);
    }
  }
  if (families.size === 0) throw invalid("ask for at least one family");
  return [...families].sort((a, b) => a - b);
}

function pick(
  state: NodeState,
  network: NetworkRecord,
  request: AllocateRequest,
  family: Family,
  kept: ReadonlySet<Ip> | undefined,
): Choice {
  const named = request.addresses?.find((ip) => familyOf(ip) === family);
  const lease = leaseOf(state, network.name, request.owner, family);
  if (lease && named !== undefined && lease.ip !== named) {
    throw new FabricError(
      "IPAM_OWNER_HAS_ADDRESS",
      `take address ${named} of network "${network.name}": ${showOwner(request.owner)} already has ${lease.ip}; release that first`,
      { details: { network: network.name, ip: named, held: lease.ip } },
    );
  }
  if (lease) return { kind: "have", lease };
  return named === undefined
    ? pickAny(state, network, family, request.within, kept)
    : pickNamed(state, network, request, named);
}

function leaseOf(
  state: NodeState,
  network: string,
  owner: LeaseOwner,
  family: Family,
): AddressLease | undefined {
  for (const lease of state.leases.values()) {
    if (isSameOwner(lease.owner, owner) && lease.network === network && cidrFamily(lease.pool) === family) {
      return lease;
    }
  }
  return undefined;
}

function pickAny(
  state: NodeState,
  network: NetworkRecord,
  family: Family,
  range: Cidr | undefined,
  kept: ReadonlySet<Ip> | undefined,
): Choice {
  const within = range !== undefined && cidrFamily(range) === family ? range : undefined;
  const pools = poolsOfFamily(network, family)
    .map((pool) => pool.cidr)
    .filter((pool) => within === undefined || cidrContainsCidr(pool, within));
  if (within !== undefined && pools.length === 0) throw outside(network, within);
  for (const pool of pools) {
    for (const block of state.blocks.values()) {
      const { claim } = block;
      if (claim.pool !== pool || !isBlockOf(network, block)) continue;
      if (within !== undefined && !cidrContainsCidr(within, claim.cidr)) continue;
      const ip = nextFree(block, kept);
      if (ip !== undefined) return { kind: "take", ip, isStatic: false };
    }
  }
  const effect = { kind: "claim block", network: network.name, pools } as const;
  return { kind: "need", effect: within === undefined ? effect : { ...effect, within } };
}

function outside({ name, pools }: NetworkRecord, range: Cidr): FabricError {
  const list = pools.map(({ cidr }) => cidr).join(", ");
  return new FabricError(
    "IPAM_REQUEST_INVALID",
    `allocate an address of ${range} in network "${name}": the range is outside of the pools (${list}); choose a range inside one`,
    { details: { network: name, range } },
  );
}

/** False for a block that may belong to another node: a void one, or one of a network that was deleted by force and created again. */
function isBlockOf(network: NetworkRecord, block: Block): boolean {
  const { claim } = block;
  return claim.network === network.name && claim.networkCreatedAtMs === network.createdAtMs && !isVoid(claim);
}

/**
 * Allocates a requested address. In the node's own block this succeeds at once; elsewhere, or if the claim
 * reserved the address, the store decides.
 */
function pickNamed(
  state: NodeState,
  network: NetworkRecord,
  { owner, formerOwner }: AllocateRequest,
  ip: Ip,
): Choice {
  const pool = poolOf(network, ip);
  if (!isUsable(pool, ip)) throw reservedAddress(network.name, ip);
  const holder = state.leases.get(ip);
  if (holder) throw inUse(ip, network.name, `container ${showOwner(holder.owner)} of this node holds it`);
  // A requested address may leave its quarantine early: on its own node no stale route or neighbour entry can lead elsewhere.
  const quarantine = state.quarantined.get(ip);
  if (quarantine && formerOwner && !isSameOwner(quarantine.owner, formerOwner))
    throw inUse(ip, network.name, "it is in quarantine after another container");
  const take: Choice = { kind: "take", ip, isStatic: formerOwner === undefined };
  const staticLease = state.statics.get(ip);
  if (staticLease && (staticLease.releasing || isVoid(staticLease.claim)))
    throw inUse(ip, network.name, "this node is releasing it; try again shortly");
  if (staticLease) {
    if (quarantine || isSameOwner(staticLease.claim.owner, owner)) return take;
    throw inUse(
      ip,
      network.name,
      `container ${showOwner(staticLease.claim.owner)} of this node is being assigned it`,
    );
  }
  const found = blockHolding(state, ip);
  const block = found && isBlockOf(network, found) ? found : undefined;
  if (block?.releasing) throw inUse(ip, network.name, "this node is releasing its block; try again shortly");
  if (block && cellOf(block, ip) !== "reserved") return take;
  return { kind: "need", effect: { kind: "claim static", network: network.name, ip, owner } };
}
