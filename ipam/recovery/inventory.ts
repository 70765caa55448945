/**
 * A node's inventory, for servers whose store has lost it: its lease, blocks, single addresses, and their
 * networks. It also lists the names of the next nodes in alphabetical order. So the nodes before a missing one
 * reveal it, whatever the size of the fabric.
 */

import { FabricError } from "../../base/errors/index.ts";
import { parseJson, shellWord } from "../../base/text/index.ts";
import type { BlockClaim, NodeLease, StaticClaim } from "../plan/claims.ts";
import type { NetworkRecord, SuspendedNetwork } from "../plan/network.ts";

/** Other nodes that a node names in its report during a recovery. */
export const peersMax = 64;
/** Report of a node's blocks and addresses to a store that lost them. */
export const inventoryBytesMax = 256 * 1024;

export interface NodeInventory extends Pick<NodeLease, "node" | "epoch" | "reclaimAfterMs"> {
  /** The store that made these claims. */
  readonly storeId: string;
  /** The node lease has expired: the node has left the fabric and reports nothing else. */
  readonly hasLeft: boolean;
  readonly blocks: readonly BlockClaim[];
  readonly statics: readonly StaticClaim[];
  readonly networks: readonly NetworkRecord[];
  readonly peers: readonly string[];
}

/** Returns the names after `node` in sorted order, wrapping around at the end. */
export function nodesAfter(node: string, names: Iterable<string>): readonly string[] {
  const ordered = [...new Set(names)].filter((name) => name !== node).toSorted();
  const next = ordered.findIndex((name) => name > node);
  const ring = next < 0 ? ordered : [...ordered.slice(next), ...ordered.slice(0, next)];
  return ring.slice(0, peersMax);
}

/**
 * Encodes an inventory within its maximum size; if necessary it omits networks in which the node holds nothing,
 * and leaves them to other nodes.
 */
export function encodeInventory(inventory: NodeInventory): string {
  const mine = new Set([...inventory.blocks, ...inventory.statics].map(({ network }) => network));
  const networks = inventory.networks.toSorted((a, b) => Number(mine.has(b.name)) - Number(mine.has(a.name)));
  let bytes = JSON.stringify({ ...inventory, networks: [] }).length;
  const taken = networks.filter((network) => {
    bytes += JSON.stringify(network).length + 1;
    return bytes <= inventoryBytesMax || mine.has(network.name);
  });
  return JSON.stringify({ ...inventory, networks: taken });
}

/**
 * Reads an inventory and checks that all claims belong to its node and lease. @throws IPAM_REQUEST_INVALID,
 * IPAM_LIMIT
 */
export function readInventory(node: string, text: string): NodeInventory {
  if (text.length > inventoryBytesMax) {
    throw new FabricError(
      "IPAM_LIMIT",
      `record the addresses of node "${node}": the report has ${text.length} bytes, the maximum is ${inventoryBytesMax}; drop the node with \`heddle recover finish --gone ${shellWord(node)}\``,
      { details: { limit: "statementBytesMax", value: text.length, max: inventoryBytesMax } },
    );
  }
  let read: Partial<NodeInventory> | null;
  try {
    read = JSON.parse(text) as Partial<NodeInventory> | null;
  } catch {
    read = null;
  }
  const { epoch, reclaimAfterMs, storeId, hasLeft, blocks, statics, networks, peers } = read ?? {};
  const isOwn = (claim: Partial<BlockClaim | StaticClaim> | null) =>
    claim?.node === node &&
    claim.epoch === epoch &&
    typeof claim.network === "string" &&
    isCount(claim.serial);
  const isValid =
    read?.node === node &&
    isCount(epoch) &&
    isCount(reclaimAfterMs) &&
    typeof storeId === "string" &&
    typeof hasLeft === "boolean" &&
    Array.isArray(blocks) &&
    blocks.every(
      (claim) => isOwn(claim) && typeof claim.cidr === "string" && Array.isArray(claim.reserved),
    ) &&
    Array.isArray(statics) &&
    statics.every(
      (claim) => isOwn(claim) && typeof claim.ip === "string" && typeof claim.block === "string",
    ) &&
    Array.isArray(networks) &&
    networks.every((network) => typeof network?.name === "string" && Array.isArray(network.pools)) &&
    Array.isArray(peers) &&
    peers.every((peer) => typeof peer === "string");
  if (isValid) return { ...(read as NodeInventory), networks: networks.map(realRecord) };
  throw new FabricError(
    "IPAM_REQUEST_INVALID",
    `record the addresses of node "${node}": the report is damaged or includes addresses of another node; install the same release on agent and servers`,
    { details: { node } },
  );
}

/** A node without tenants reports their networks as it has got them. */
function realRecord(network: NetworkRecord & Partial<SuspendedNetwork>): NetworkRecord {
  const real = parseJson(network.original ?? "") as NetworkRecord | undefined;
  return real?.name === network.name && Array.isArray(real.pools) ? real : network;
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) > 0;
}
