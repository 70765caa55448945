/**
 * Builds the address plan from the nodes' inventories and from older records in the store. Pure.
 *
 * A node's inventory takes precedence over the store, because a copy of the store is older than the journal on
 * the node's disk. For a node with an inventory, nothing else counts. For a missing node nothing is decided:
 * the operator has to wait, or to confirm that it is gone. A prefix that two nodes claim is a conflict, which
 * cannot be resolved automatically.
 *
 * Invariants of a plan without conflicts:
 * - No address is in the claims of two nodes.
 * - Every claim belongs to a node lease of the plan.
 * - Every later claim has a higher serial, and every later node lease a higher epoch, than those in the
 *   inventories.
 */
import {
  type Cidr,
  cidrFirst,
  cidrLast,
  cidrOverlaps,
  compareIp,
  hostCidr,
  type Ip,
} from "../../base/addr/index.ts";
import { someOf } from "../../base/text/index.ts";
import type { BlockClaim, NodeLease, StaticClaim } from "../plan/claims.ts";
import type { NetworkRecord } from "../plan/network.ts";
import type { NodeInventory } from "./inventory.ts";

export interface Plan {
  readonly networks: readonly NetworkRecord[];
  /** Active node leases. */
  readonly nodeLeases: readonly NodeLease[];
  /** Retired node leases that are not reclaimed yet. */
  readonly retired: readonly NodeLease[];
  readonly blocks: readonly BlockClaim[];
  readonly statics: readonly StaticClaim[];
}

export interface Conflict {
  /** The prefix that is claimed twice, or a network. */
  readonly about: string;
  readonly nodes: readonly string[];
  /** Explanation for display. */
  readonly why: string;
}

export interface Rebuilt {
  readonly plan: Plan;
  readonly conflicts: readonly Conflict[];
  /** Known nodes without an inventory. */
  readonly missing: readonly string[];
  /** Number of reported claims that are void because their network was deleted or created again since. */
  readonly voided: number;
  /** Greater than every known epoch and serial. */
  readonly offset: number;
}

export function rebuild(
  storedPlan: Plan,
  inventories: readonly NodeInventory[],
  gone: ReadonlySet<string>,
): Rebuilt {
  const reporting = new Set(inventories.map(({ node }) => node));
  const counted = inventories.filter(({ node, hasLeft }) => !hasLeft && !gone.has(node));
  const known = [
    ...storedPlan.nodeLeases.map(({ node }) => node),
    ...inventories.flatMap(({ peers }) => peers),
  ];
  const missing = [...new Set(known)].filter((node) => !reporting.has(node) && !gone.has(node)).toSorted();

  // A server that starts on an empty store creates networks of the usual names, which must not replace those in use.
  const stored = storedPlan.networks.filter((network) => !counted.some((each) => usesOther(each, network)));
  const networks = chooseNetworks([stored, ...counted.map((each) => each.networks)]);
  const nodeLeases = counted.map((inventory) => nodeLeaseOf(inventory, storedPlan.nodeLeases));
  const claimed = {
    blocks: counted.flatMap(({ blocks }) => blocks),
    statics: counted.flatMap(({ statics }) => statics),
  };
  const isValid = (claim: BlockClaim | StaticClaim) => isOf(claim, networks.chosen.get(claim.network));
  const stated = { blocks: claimed.blocks.filter(isValid), statics: claimed.statics.filter(isValid) };
  const voided =
    claimed.blocks.length + claimed.statics.length - stated.blocks.length - stated.statics.length;
  const conflicts = [
    ...networks.conflicts,
    ...namesakes(counted, networks.chosen),
    ...doubles(stated.blocks, stated.statics),
  ];
  // A retired lease may have been reclaimed after the copy was made; its blocks then belong to other nodes.
  const waiting = new Set(storedPlan.retired.map(nodeLeaseName));
  const isLeft = (claim: BlockClaim | StaticClaim) =>
    waiting.has(nodeLeaseName(claim)) && !isStated(claim, stated);
  const serials = [...storedPlan.blocks, ...storedPlan.statics, ...claimed.blocks, ...claimed.statics].map(
    ({ serial }) => serial,
  );
  const epochs = [...storedPlan.nodeLeases, ...storedPlan.retired, ...inventories].map(({ epoch }) => epoch);
  return {
    plan: {
      networks: [...networks.chosen.values()],
      nodeLeases,
      retired: storedPlan.retired,
      blocks: [...storedPlan.blocks.filter(isLeft), ...stated.blocks],
      statics: [...storedPlan.statics.filter(isLeft), ...stated.statics],
    },
    conflicts,
    missing,
    voided,
    offset: [...serials, ...epochs].reduce((most, each) => Math.max(most, each), 0),
  };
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

/**
 * Chooses the later of two networks with the same name, because the earlier was deleted. Pools of different
 * networks must not overlap.
 */
function chooseNetworks(sources: readonly (readonly NetworkRecord[])[]) {
  const chosen = new Map<string, NetworkRecord>();
  for (const network of sources.flat()) {
    const known = chosen.get(network.name);
    if (!known || isLater(network, known)) chosen.set(network.name, network);
  }
  const pools = [...chosen.values()].flatMap(({ name, pools: all }) =>
    all.map(({ cidr }) => ({ name, cidr })),
  );
  const conflicts: Conflict[] = [];
  for (const [at, one] of pools.entries()) {
    for (const other of pools.slice(at + 1)) {
      if (one.name === other.name || !cidrOverlaps(one.cidr, other.cidr)) continue;
      const why = `networks "${one.name}" and "${other.name}" have pools that overlap`;
      conflicts.push({ about: `${one.cidr} and ${other.cidr}`, nodes: [], why });
    }
  }
  return { chosen, conflicts };
}

/** True if the node holds addresses in another network of the same name. */
function usesOther(
  { networks, blocks, statics }: NodeInventory,
  { name, createdAtMs }: NetworkRecord,
): boolean {
  return (
    networks.some((own) => own.name === name && own.createdAtMs !== createdAtMs) &&
    [...blocks, ...statics].some(({ network }) => network === name)
  );
}

/** A later network proves that the earlier one of its name was deleted only if both come from the same store. */
function namesakes(
  inventories: readonly NodeInventory[],
  chosen: ReadonlyMap<string, NetworkRecord>,
): readonly Conflict[] {
  return [...chosen.values()].flatMap((network) => {
    const { name, createdAtMs } = network;
    const later = inventories.filter(({ networks }) =>
      networks.some((own) => own.name === name && own.createdAtMs === createdAtMs),
    );
    const stores = new Set(later.map(({ storeId }) => storeId));
    const earlier = inventories.find((each) => !stores.has(each.storeId) && usesOther(each, network));
    if (!earlier) return [];
    const nodes = later.map(({ node }) => node);
    const why = `node "${earlier.node}" has addresses in network "${name}", but ${someOf(nodes)} joined another store with a network of that name`;
    return [{ about: name, nodes: [earlier.node, ...nodes], why }];
  });
}

function isLater(one: NetworkRecord, other: NetworkRecord): boolean {
  return (one.createdAtMs - other.createdAtMs || (one.generation ?? 0) - (other.generation ?? 0)) > 0;
}

function isOf(claim: BlockClaim | StaticClaim, network: NetworkRecord | undefined): boolean {
  if (!network?.pools.some(({ cidr }) => cidr === claim.pool)) return false;
  return !("networkCreatedAtMs" in claim) || claim.networkCreatedAtMs === network.createdAtMs;
}

interface Claimed {
  readonly node: string;
  readonly cidr: Cidr;
  /** Addresses in it that belong to another node. */
  readonly reserved: readonly Ip[];
}

/** Finds overlapping claims. Prefixes are either nested or disjoint, so one pass in sorted order is enough. */
function doubles(blocks: readonly BlockClaim[], statics: readonly StaticClaim[]): readonly Conflict[] {
  const all: Claimed[] = [
    ...blocks,
    ...statics.map(({ node, ip }) => ({ node, cidr: hostCidr(ip), reserved: [] })),
  ];
  all.sort(
    (a, b) =>
      compareIp(cidrFirst(a.cidr), cidrFirst(b.cidr)) || compareIp(cidrLast(b.cidr), cidrLast(a.cidr)),
  );
  const conflicts: Conflict[] = [];
  let around: Claimed[] = [];
  for (const claim of all) {
    around = around.filter(({ cidr }) => cidrOverlaps(cidr, claim.cidr));
    for (const outer of around) {
      if (outer.node === claim.node || outer.reserved.includes(cidrFirst(claim.cidr))) continue;
      const why = `node "${outer.node}" holds ${outer.cidr}, node "${claim.node}" holds ${claim.cidr}`;
      conflicts.push({ about: claim.cidr, nodes: [outer.node, claim.node], why });
    }
    around.push(claim);
  }
  return conflicts;
}

/** True if a node's inventory contains the addresses that are still recorded for an ended lease. */
function isStated(
  claim: BlockClaim | StaticClaim,
  stated: { readonly blocks: readonly BlockClaim[]; readonly statics: readonly StaticClaim[] },
): boolean {
  const prefix = "cidr" in claim ? claim.cidr : hostCidr(claim.ip);
  return (
    stated.blocks.some(({ cidr }) => cidrOverlaps(cidr, prefix)) ||
    stated.statics.some(({ ip }) => cidrOverlaps(hostCidr(ip), prefix))
  );
}
