/**
 * Compares the claims in a node's journal with the store. They differ after either was restored from a backup, or after the
 * node's memory was resumed from a snapshot, although the epoch is the same.
 *
 * Cost: one read per 16 claims, at most `claimReadsAtOnceMax` at a time.
 */
import type { Cidr, Ip } from "../../base/addr/index.ts";
import type { Store } from "../../store/index.ts";
import type { BlockClaim, HeldClaim, StaticClaim, UnconfirmedClaim } from "../plan/claims.ts";
import { readTogether } from "../plan/plan-reader.ts";
import { ipamKeys } from "../plan/records.ts";
import { isSameClaim } from "./block-claims.ts";

/** Each claim needs up to two keys, and Consul accepts 64 per transaction. */
const claimsPerReadMax = 16;
/** Concurrent reads that compare the claims of one joining node with the store. */
export const claimReadsAtOnceMax = 8;

/** Returns the claims that the store does not have. */
export async function unconfirmedClaims(
  store: Store,
  node: string,
  epoch: number,
  held: readonly HeldClaim[],
): Promise<readonly UnconfirmedClaim[]> {
  const groups = Map.groupBy(held, (_, at) => Math.floor(at / claimsPerReadMax));
  const read = async (claims: readonly HeldClaim[]) => {
    const keys = claims.flatMap((claim) => [ipamKeys.network(claim.network), keyOf(claim)]);
    const snapshot = await readTogether(store, [...new Set(keys)]);
    return claims.flatMap((claim) => {
      const stored = snapshot.get<BlockClaim | StaticClaim>(keyOf(claim));
      const isConfirmed = stored && isSameClaim(stored, { node, epoch, serial: claim.serial });
      if (isConfirmed) return [];
      if (!snapshot.has(ipamKeys.network(claim.network))) return { ...claim, lacksNetwork: true as const };
      return { ...claim, ...(stored && { storedSerial: stored.serial }) };
    });
  };
  const unconfirmed: UnconfirmedClaim[] = [];
  for (const round of Map.groupBy(groups.values(), (_, at) => Math.floor(at / claimReadsAtOnceMax)).values())
    unconfirmed.push(...(await Promise.all(round.map(read))).flat());
  return unconfirmed;
}

function keyOf({ network, prefix }: HeldClaim): string {
  return prefix.includes("/")
    ? ipamKeys.block(network, prefix as Cidr)
    : ipamKeys.static(network, prefix as Ip);
}
