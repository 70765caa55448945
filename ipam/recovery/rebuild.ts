/**
 * Builds the address plan from the nodes' inventories and from older records in the store. Pure.
 *
 * A node's inventory takes precedence over the store, because a copy of the store is older than the journal on
 * the node's disk. For a node with an inventory, nothing else counts. For a missing node nothing is decided:
 * the operator has to wait, or to confirm that it is gone. A prefix that two nodes claim is a conflict, which
 * the nodes settle where they can (concessions.ts).
 *
 * A node whose lease has expired gets it back, with the claims that no other node has. This is safe because the node stays
 * fenced until a server has compared its claims with the plan.
 *
 * Invariants of a plan without conflicts:
 * - No address is in the claims of two nodes.
 * - Every claim belongs to a node lease of the plan, and lies in a pool that its node may use.
 * - Every later claim has a higher serial, and every later node lease a higher epoch, than those in the
 *   inventories.
 */
import { type Cidr, cidrContains, cidrContainsCidr, cidrOverlaps, hostCidr } from "../../base/addr/index.ts";
import { tenantOfNetwork } from "../../base/tenancy/index.ts";
import type { BlockClaim, NodeLease, StaticClaim } from "../plan/claims.ts";
import type { NetworkRecord } from "../plan/network.ts";
import { blockOfIp } from "../plan/pool-layout.ts";
import { concessionsFor, type NodeConcession } from "./concessions.ts";
import type { NodeInventory } from "./inventory.ts";
import { chooseNetworks, type Networks, strandedContainers } from "./networks.ts";
import { type Claim, type Conflict, type Overlap, overlapsOf, prefixOf, spares } from "./overlaps.ts";
import { offsetAbove, offsetStep } from "./recovery-mark.ts";

/** A tenant's machine whose numbers are this far ahead of all others counts as missing, because it could use up the epochs. */
const tenantLeadMax = 10 * offsetStep;

export interface Plan {
  readonly networks: readonly NetworkRecord[];
  /** Active node leases. */
  readonly nodeLeases: readonly NodeLease[];
  /** Retired node leases that are not reclaimed yet. */
  readonly retired: readonly NodeLease[];
  readonly blocks: readonly BlockClaim[];
  readonly statics: readonly StaticClaim[];
}

export interface Rebuilt {
  readonly plan: Plan;
  readonly conflicts: readonly Conflict[];
  /** The steps by which nodes settle some of the conflicts themselves. */
  readonly concessions: readonly NodeConcession[];
  /** Known nodes without an inventory. */
  readonly missing: readonly string[];
  /** Tenants of the copy whose tokens must not get the networks that now have their name. */
  readonly superseded: readonly string[];
  /** Greater than every known epoch, serial and renewal. */
  readonly offset: number;
}

/** `outdated`: earlier reports, which only show that their nodes exist, and which numbers have been used. */
export function rebuild(
  storedPlan: Plan,
  reports: readonly NodeInventory[],
  gone: ReadonlySet<string>,
  outdated: readonly NodeInventory[] = [],
): Rebuilt {
  const storedNumbers = [
    ...[...storedPlan.nodeLeases, ...storedPlan.retired].flatMap(({ epoch, renewal }) => [epoch, renewal]),
    ...claimsOf(storedPlan).map(({ serial }) => serial),
    ...outdated.filter(({ tenant }) => tenant === undefined).flatMap(numbersOf),
  ];
  const offsetAfter = (all: readonly NodeInventory[]) =>
    offsetAbove([...storedNumbers, ...all.flatMap(numbersOf)]);
  const numberMax = offsetAfter(reports.filter(({ tenant }) => tenant === undefined)) + tenantLeadMax;
  const inventories = reports.filter(
    (each) =>
      each.tenant === undefined || (!gone.has(each.node) && numbersOf(each).every((n) => n < numberMax)),
  );
  const offset = offsetAfter(inventories);

  const reporting = new Set(inventories.map(({ node }) => node));
  const known = [
    ...[...storedPlan.nodeLeases, ...reports, ...outdated].map(({ node }) => node),
    ...[...inventories, ...outdated.filter(({ tenant }) => tenant === undefined)].flatMap(
      ({ peers }) => peers,
    ),
  ];
  const missing = [...new Set(known)].filter((node) => !reporting.has(node) && !gone.has(node)).toSorted();

  const counted = inventories.filter(({ node, hasLeft }) => !hasLeft && !gone.has(node));
  const expired = inventories.filter(({ node, hasLeft, used }) => hasLeft && used && !gone.has(node));
  const continued = [...counted, ...expired];
  const nodeLeases = continued.map((inventory) => nodeLeaseOf(inventory, storedPlan.nodeLeases));
  const { chosen, conflicts, superseded } = chooseNetworks(storedPlan.networks, counted, expired);
  const stated = counted.flatMap((each) => statedClaims(each, chosen, offset));
  const byNode = new Map(counted.map((inventory) => [inventory.node, inventory]));
  const contested = overlapsOf(stated).map((overlap) => ({
    overlap,
    concessions: concessionsFor(overlap, (node) => byNode.get(node)),
  }));

  const adopted = new Set(nodeLeases.map(nodeLeaseName));
  const retired = storedPlan.retired.filter((nodeLease) => !adopted.has(nodeLeaseName(nodeLease)));
  // A retired lease may have been reclaimed after the copy was made; its blocks then belong to other nodes.
  // The claim of an expired lease shows that only if it is the later one.
  const waiting = new Set(retired.map(nodeLeaseName));
  const ofExpired = expired.flatMap((each) => validClaims(each, chosen));
  const left = validClaims(storedPlan, chosen).filter((claim) => {
    if (!waiting.has(nodeLeaseName(claim))) return false;
    return !isAmong(claim, [...stated, ...ofExpired.filter(({ serial }) => serial > claim.serial)]);
  });
  const lapsed = ofExpired.filter((claim) => !isAmong(claim, left));
  const yielding = new Set(overlapsOf([...stated, ...lapsed]).flat());
  const claims = [...left, ...stated, ...lapsed.filter((claim) => !yielding.has(claim))];
  return {
    plan: {
      networks: [...chosen.values()],
      nodeLeases,
      retired,
      blocks: claims.filter((claim) => "cidr" in claim),
      statics: claims.filter((claim) => "ip" in claim),
    },
    conflicts: [
      ...conflicts,
      ...continued.flatMap((each) => strandedContainers(each, chosen)),
      ...contested.map(({ overlap, concessions }) => conflictOf(overlap, concessions.length > 0)),
    ],
    concessions: [
      ...contested.flatMap(({ concessions }) => concessions),
      ...counted.flatMap((each) => emptyVoidBlocks(each, chosen)),
    ],
    missing,
    superseded,
    offset,
  };
}

function claimsOf({ blocks, statics }: Pick<Plan, "blocks" | "statics">): readonly Claim[] {
  return [...blocks, ...statics];
}

function numbersOf(inventory: NodeInventory): readonly number[] {
  return [inventory.epoch, inventory.renewal ?? 0, ...claimsOf(inventory).map(({ serial }) => serial)];
}

/** Returns the node's valid claims, and a claim for each used address that they do not contain, as after a concession. */
function statedClaims(inventory: NodeInventory, networks: Networks, serial: number): readonly Claim[] {
  const { node, epoch, used = [] } = inventory;
  const valid = validClaims(inventory, networks);
  const prefixes = valid.map(prefixOf);
  const singles = used.flatMap(({ network, ip, owner }) => {
    if (prefixes.some((prefix) => cidrContains(prefix, ip))) return [];
    const pool = poolFor(inventory, networks.get(network), hostCidr(ip));
    return pool
      ? { network, pool: pool.cidr, block: blockOfIp(pool, ip), ip, node, epoch, serial, owner }
      : [];
  });
  return [...valid, ...singles];
}

function nodeLeaseName({ node, epoch }: Pick<NodeLease, "node" | "epoch">): string {
  return `${epoch} ${node}`;
}

/** Counts as renewed, so that every server restarts its timer. */
function nodeLeaseOf(inventory: NodeInventory, storedPlan: readonly NodeLease[]): NodeLease {
  const { node, epoch, storeId } = inventory;
  const before = storedPlan.find((nodeLease) => nodeLease.node === node && nodeLease.epoch === epoch);
  const reclaimAfterMs = Math.max(inventory.reclaimAfterMs, before?.reclaimAfterMs ?? 0);
  return { node, epoch, renewal: (before?.renewal ?? 0) + 1, reclaimAfterMs, madeIn: storeId };
}

/** Returns the pool for this address or block. A tenant's machine has a right only to its tenant's networks. */
function poolFor(
  { tenant }: Pick<NodeInventory, "tenant">,
  network: NetworkRecord | undefined,
  prefix: Cidr,
) {
  if (tenant !== undefined && tenantOfNetwork(network) !== tenant) return undefined;
  return network?.pools.find(({ cidr }) => cidrContainsCidr(cidr, prefix));
}

/** Leaves out the claims that are void because their network was removed or created again. */
function validClaims(
  holder: Pick<NodeInventory, "blocks" | "statics" | "tenant">,
  networks: Networks,
): readonly Claim[] {
  return claimsOf(holder).filter((claim) => {
    const network = networks.get(claim.network);
    if (poolFor(holder, network, prefixOf(claim))?.cidr !== claim.pool) return false;
    return !("cidr" in claim) || claim.networkCreatedAtMs === network?.createdAtMs;
  });
}

/** Until it joins, a node would otherwise give out addresses of a removed network, whose pool another one may have. */
function emptyVoidBlocks(inventory: NodeInventory, networks: Networks): readonly NodeConcession[] {
  const { node, blocks, used } = inventory;
  const valid = new Set(validClaims(inventory, networks));
  const prefixes = blocks
    .filter((block) => !valid.has(block) && used?.every(({ ip }) => !cidrContains(block.cidr, ip)))
    .map(({ cidr }) => cidr);
  return prefixes.length > 0 ? [{ node, prefixes, taken: [] }] : [];
}

function conflictOf([outer, inner]: Overlap, isSettling: boolean): Conflict {
  const why = `node "${outer.node}" holds ${prefixOf(outer)}, node "${inner.node}" holds ${prefixOf(inner)}`;
  return {
    about: prefixOf(inner),
    nodes: [outer.node, inner.node],
    why: isSettling ? `${why} (running nodes settle this within 30 s)` : why,
  };
}

/** True if one of the other claims contains an address of this one. */
function isAmong(claim: Claim, others: readonly Claim[]): boolean {
  return others.some(
    (other) =>
      cidrOverlaps(prefixOf(other), prefixOf(claim)) && !spares(claim, other) && !spares(other, claim),
  );
}
