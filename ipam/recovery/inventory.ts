/**
 * A node's inventory, for servers whose store has lost it: its lease, blocks, single addresses, and their
 * networks. It also lists the names of the next nodes in alphabetical order. So the nodes before a missing one
 * reveal it, whatever the size of the fabric.
 */

import { parseCidr, parseIp } from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { parseJson, shellWord } from "../../base/text/index.ts";
import type { AddressLease, BlockClaim, NodeLease, StaticClaim } from "../plan/claims.ts";
import type { NetworkRecord, SuspendedNetwork } from "../plan/network.ts";

/** Other nodes that a node names in its report during a recovery. */
export const peersMax = 64;
/** Report of a node's blocks and addresses to a store that lost them. */
export const inventoryBytesMax = 256 * 1024;

export type UsedAddress = Pick<AddressLease, "network" | "ip" | "owner" | "allocatedAtMs">;

export interface NodeInventory extends Pick<NodeLease, "node" | "epoch" | "reclaimAfterMs"> {
  /** The store that made these claims. */
  readonly storeId: string;
  /** The node lease has expired: the node has left the fabric, and its claims count only where no other node has one. */
  readonly hasLeft: boolean;
  readonly blocks: readonly BlockClaim[];
  readonly statics: readonly StaticClaim[];
  readonly networks: readonly NetworkRecord[];
  readonly peers: readonly string[];
  /** The addresses that containers have. Absent if they exceed the size of a report. */
  readonly used?: readonly UsedAddress[];
  /** The node's copy of the records of public addresses; this module does not interpret it. Absent as `used` is. */
  readonly publicAddresses?: unknown;
  /** The server sets it, from the node's certificate. */
  readonly tenant?: string | undefined;
  /** The last renewal that the node knows. The server sets it, from the node's hello. */
  readonly renewal?: number | undefined;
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
 * and leaves them to other nodes, and then the used addresses. The public addresses get only the room that is left.
 */
export function encodeInventory({ publicAddresses, ...inventory }: NodeInventory): string {
  const complete = JSON.stringify({ ...inventory, publicAddresses });
  if (complete.length <= inventoryBytesMax) return complete;
  const text = encodeWithNetworks(inventory);
  if (text.length <= inventoryBytesMax) return text;
  const { used: _, ...shorter } = inventory;
  return encodeWithNetworks(shorter);
}

function encodeWithNetworks(inventory: NodeInventory): string {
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
  const { epoch, reclaimAfterMs, storeId, hasLeft, blocks, statics, networks, peers, used = [] } = read ?? {};
  const isOwn = (claim: Partial<BlockClaim | StaticClaim> | null) =>
    claim?.node === node &&
    claim.epoch === epoch &&
    typeof claim.network === "string" &&
    isCanonical(claim.pool, parseCidr) &&
    isCount(claim.serial);
  const isValid =
    read?.node === node &&
    isCount(epoch) &&
    isCount(reclaimAfterMs) &&
    typeof storeId === "string" &&
    typeof hasLeft === "boolean" &&
    Array.isArray(blocks) &&
    blocks.every(
      (claim) => isOwn(claim) && isCanonical(claim.cidr, parseCidr) && Array.isArray(claim.reserved),
    ) &&
    Array.isArray(statics) &&
    statics.every(
      (claim) => isOwn(claim) && isCanonical(claim.ip, parseIp) && isCanonical(claim.block, parseCidr),
    ) &&
    Array.isArray(networks) &&
    networks.every(isNetwork) &&
    Array.isArray(used) &&
    used.every(isUsedAddress) &&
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
  return real?.name === network.name && isNetwork(real) ? real : network;
}

function isNetwork(network: Partial<NetworkRecord> | null): boolean {
  const { name, pools } = network ?? {};
  return (
    typeof name === "string" &&
    Array.isArray(pools) &&
    pools.every((pool) => isCanonical(pool?.cidr, parseCidr))
  );
}

function isUsedAddress(used: Partial<UsedAddress> | null): boolean {
  const { network, ip, owner, allocatedAtMs } = used ?? {};
  const hasTexts = [network, owner?.containerId, owner?.ifname].every((text) => typeof text === "string");
  return hasTexts && Number.isFinite(allocatedAtMs) && isCanonical(ip, parseIp);
}

function isCanonical(text: unknown, parse: (text: string) => string): boolean {
  try {
    return typeof text === "string" && parse(text) === text;
  } catch {
    return false;
  }
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) > 0;
}
