/**
 * Tells nodes what to give up when two of them have got the same addresses from one store, because that store was restored
 * in between. Pure.
 *
 * - A claim that no container uses gives way.
 * - Otherwise both nodes give up their blocks, and keep their containers' addresses one by one.
 * - If two containers have the same address, the one that got it last keeps it.
 * - A node's own address always gives way to a container, because the node can take another one.
 *
 * Always holds: a container loses only an address that another container has, and never to a machine of another owner. The
 * conflict lasts until the nodes report that they have conceded, so no plan relies on an answer that was lost.
 */
import { type Cidr, cidrContains, type Ip } from "../../base/addr/index.ts";
import { nodeOwnerId } from "../plan/claims.ts";
import type { NodeInventory, UsedAddress } from "./inventory.ts";
import { type Claim, type Overlap, prefixOf } from "./overlaps.ts";

export interface Concession {
  /** The node gives out no further address of these claims. */
  readonly prefixes: readonly (Cidr | Ip)[];
  /** Another container has these addresses. */
  readonly taken: readonly Pick<UsedAddress, "ip" | "owner">[];
}

export interface NodeConcession extends Concession {
  readonly node: string;
}

/** Returns nothing if only the operator can decide. */
export function concessionsFor(
  overlap: Overlap,
  inventoryOf: (node: string) => NodeInventory | undefined,
): readonly NodeConcession[] {
  const sideOf = (claim: Claim) => {
    const { storeId, tenant, used } = inventoryOf(claim.node) ?? {};
    return { claim, storeId, tenant, used: used?.filter(({ ip }) => cidrContains(prefixOf(claim), ip)) };
  };
  const sides = [sideOf(overlap[0]), sideOf(overlap[1])] as const;
  const [one, other] = sides;
  if (one.storeId !== other.storeId) return [];
  const unused = sides.filter(({ used }) => used?.length === 0);
  if (unused.length > 0) return unused.map(({ claim }) => concede(claim, []));
  if (!one.used || !other.used || one.tenant !== other.tenant) return [];
  return sides.flatMap((side) => {
    const rival = side === one ? other : one;
    const rivals = new Map(rival.used?.map((address) => [address.ip, address]));
    const isTaken = (own: UsedAddress) => {
      const theirs = rivals.get(own.ip);
      if (!theirs) return false;
      const lead = rankOf(theirs) - rankOf(own) || theirs.allocatedAtMs - own.allocatedAtMs;
      return lead === 0 ? rival.claim.node > side.claim.node : lead > 0;
    };
    const taken = side.used?.filter(isTaken) ?? [];
    return "cidr" in side.claim || taken.length > 0 ? concede(side.claim, taken) : [];
  });
}

function rankOf({ owner }: UsedAddress): number {
  return owner.containerId === nodeOwnerId ? 0 : 1;
}

function concede(claim: Claim, taken: readonly UsedAddress[]): NodeConcession {
  return {
    node: claim.node,
    prefixes: ["cidr" in claim ? claim.cidr : claim.ip],
    taken: taken.map(({ ip, owner }) => ({ ip, owner })),
  };
}
