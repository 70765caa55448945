/**
 * Keys and encoding of the address plan in the store: JSON as UTF-8, under keys whose parts contain no slash.
 * Views and the overlay read `networks`, `blocks` and `statics` directly.
 */
import type { Cidr, Ip } from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import type { StoreItem } from "../../store/index.ts";

export const ipamKeys = {
  networks: "ipam/networks/",
  blocks: "ipam/blocks/",
  statics: "ipam/statics/",
  nodes: "ipam/nodes/",
  retired: "ipam/retired/",
  /** State and result of a recovery of the plan from the nodes: see recovery/. */
  recovery: "ipam/recovery",
  restated: "ipam/restated/",
  restatedBy: (node: string) => `ipam/restated/${encodeURIComponent(node)}`,
  /** The operator's confirmations that a node may give up the addresses that it has from another store. */
  givenUp: "ipam/given-up/",
  givenUpBy: (node: string) => `ipam/given-up/${encodeURIComponent(node)}`,
  /** The fabric's setting (authority/lease-lengths.ts). */
  leaseLengths: "ipam/lease-lengths",
  /** The blocks of a network that are handed out last (authority/vacated-blocks.ts). */
  vacated: (network: string) => `ipam/vacated/${network}`,
  /** Written by every new network, so that two overlapping ones cannot be created concurrently. */
  plan: "ipam/plan",
  network: (name: string) => `ipam/networks/${name}`,
  blocksOf: (network: string) => `ipam/blocks/${network}/`,
  block: (network: string, cidr: Cidr) => `ipam/blocks/${network}/${cidr.replace("/", "_")}`,
  staticsOf: (network: string) => `ipam/statics/${network}/`,
  static: (network: string, ip: Ip) => `ipam/statics/${network}/${ip}`,
  holds: "ipam/holds/",
  holdsOf: (network: string) => `ipam/holds/${network}/`,
  /** The static addresses inside one block, by which a block claim and a static claim detect each other. */
  hold: (network: string, block: Cidr) => `ipam/holds/${network}/${block.replace("/", "_")}`,
  pinsOf: (network: string) => `ipam/pins/${network}/`,
  /** The addresses inside one block that are fixed to their owners (authority/pins.ts). */
  pins: (network: string, block: Cidr) => `ipam/pins/${network}/${block.replace("/", "_")}`,
  node: (node: string) => `ipam/nodes/${encodeURIComponent(node)}`,
  retiredOf: (node: string) => `ipam/retired/${encodeURIComponent(node)}/`,
  retiredNodeLease: (node: string, epoch: number) => `ipam/retired/${encodeURIComponent(node)}/${epoch}`,
} as const;

const decoder = new TextDecoder("utf-8", { fatal: true });

/** Decodes a record; the caller chooses the type that belongs to the key. @throws IPAM_RECORD_INVALID */
export function decodeRecord<T>(item: Pick<StoreItem, "key" | "value">): T {
  try {
    return JSON.parse(decoder.decode(item.value)) as T;
  } catch (cause) {
    throw new FabricError("IPAM_RECORD_INVALID", `read ${item.key} in the store: the value is not JSON`, {
      fix: "restore it from a backup or delete the key",
      cause,
      details: { key: item.key },
    });
  }
}
