/** The members of the WireGuard mesh. Pure: all nodes derive the same probe addresses from the same records. */
import { createHash } from "node:crypto";
import { type Cidr, cidrNth, cidrPrefix, type Ip } from "../../base/addr/index.ts";
import { isPublic, type WireguardIdentity } from "../../registry/index.ts";
import { probeRange } from "./link.ts";
import type { Reach, VxlanRule } from "./vxlan-rule.ts";

export interface MeshNode extends WireguardIdentity {
  readonly name: string;
  readonly epoch: number;
  readonly underlay: readonly Ip[];
  /** Blocks and static addresses that the node holds. */
  readonly prefixes: readonly Cidr[];
  /** Absent while the fabric stays within one network. */
  readonly far?: FarFacts;
  /** The fabric has a tenant's machine, which could forge this node's plain packets. */
  readonly isGuarded?: true;
}

/** How this node may use VXLAN with another one. */
export interface FarFacts {
  readonly reach: Reach;
  readonly rule: VxlanRule;
  /** The underlay address to which VXLAN would go. */
  readonly address: Ip | undefined;
}

export interface Member extends MeshNode {
  readonly probeAddress: Ip;
  /** Another node has the same underlay address, as happens when two clouds use the same private range. */
  readonly isAmbiguous: boolean;
}

const addressCount = 2 ** (32 - cidrPrefix(probeRange));

/**
 * Returns the members by name. Of two nodes with the same address hash, the later one gets the next free address. Of two
 * with the same key, the later one is left out, because a key identifies one peer.
 */
export function membersOf(nodes: readonly MeshNode[]): ReadonlyMap<string, Member> {
  const members = new Map<string, Member>();
  const keys = new Set<string>();
  const offsets = new Set<number>();
  const byUnderlay = Map.groupBy(nodes, ({ underlay }) => underlay[0]);
  // Within one network, the same address means that a node has replaced another.
  const spansNetworks = nodes.some(isPublic);
  for (const node of nodes.toSorted((a, b) => a.epoch - b.epoch || (a.name < b.name ? -1 : 1))) {
    if (keys.has(node.publicKey)) continue;
    keys.add(node.publicKey);
    let offset = createHash("sha256").update(node.name).digest().readUInt32BE() % addressCount;
    while (offsets.has(offset)) offset = (offset + 1) % addressCount;
    offsets.add(offset);
    const isAmbiguous = spansNetworks && byUnderlay.get(node.underlay[0])?.length !== 1;
    members.set(node.name, { ...node, probeAddress: cidrNth(probeRange, offset), isAmbiguous });
  }
  return members;
}
