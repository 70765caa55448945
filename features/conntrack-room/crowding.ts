/**
 * Decides whose new connections a node refuses, so that its conntrack table keeps room for the others. Pure.
 *
 * - At the first level, the owner with the most entries is refused. An owner is a tenant with all its networks, or a network
 *   without a tenant. Of a tenant's networks, those with few entries go on.
 * - The next level lies halfway to the limit. There, the owners that have gained the most since the previous level are
 *   refused. So a second heavy network cannot take the rest, and a large but steady one does not pay for it.
 * - No network is refused for the entries of the host itself.
 * - All refusals end below the release level. One refusal also ends when its network has lost half of its entries.
 */
import { conntrackLimits } from "./limits.ts";

const { conntrackRefusePercent, conntrackReleasePercent, conntrackGainMinPercent, conntrackHoldMs } =
  conntrackLimits;
/** The time that an agent may need from a reading to the rule in the kernel. */
const reactionMs = 300;

export interface TableUse {
  readonly used: number;
  readonly max: number;
  /** Recent growth in entries per millisecond; never negative. */
  readonly growthPerMs: number;
}

export interface Holder {
  readonly entries: number;
  readonly tenant?: string | undefined;
}

/** The estimated entries by network. The key `undefined` has those of the host. */
export type Holders = ReadonlyMap<string | undefined, Holder>;

export interface Crowding {
  /** By network, its entries and the monotonic time when the refusal began. */
  readonly refused: ReadonlyMap<string, { readonly entries: number; readonly sinceMs: number }>;
  /** The table at the last level. Absent before the first one. */
  readonly level?: { readonly used: number; readonly holders: Holders };
}

export const uncrowded: Crowding = { refused: new Map() };

/** Returns the number of entries at which the next networks are refused. */
export function nextLevel({ level }: Crowding, { max, growthPerMs }: TableUse): number {
  const share = (percent: number) => (max * percent) / 100;
  if (level) return level.used + Math.max((max - level.used) / 2, share(conntrackGainMinPercent));
  return Math.max(share(conntrackRefusePercent) - growthPerMs * reactionMs, share(conntrackReleasePercent));
}

/** Ends the refusals for which the table has room again. */
export function relieved(state: Crowding, { used, max }: TableUse, nowMs: number): Crowding {
  // A limit of 0 means none.
  const hasRoom = max === 0 || used * 100 < max * conntrackReleasePercent;
  const isHeld = state.refused.values().some(({ sinceMs }) => nowMs - sinceMs < conntrackHoldMs);
  return hasRoom && !isHeld ? uncrowded : state;
}

/** Returns the state after a sample of the table. */
export function judged(before: Crowding, use: TableUse, holders: Holders, nowMs: number): Crowding {
  const entriesOf = (network: string | undefined) => holders.get(network)?.entries ?? 0;
  const refused = new Map(before.refused);
  for (const [network, { entries }] of refused) if (entriesOf(network) < entries / 2) refused.delete(network);
  // Others have taken the place of a released network, so the levels start again.
  const state = refused.size < before.refused.size ? { refused } : { ...before, refused };
  if (use.used < nextLevel(state, use)) return state;
  for (const network of heaviest(holders, state, use))
    if (!refused.has(network)) refused.set(network, { entries: entriesOf(network), sinceMs: nowMs });
  return { refused, level: { used: use.used, holders } };
}

function heaviest(holders: Holders, { level }: Crowding, { max }: TableUse): string[] {
  const gains = [...holders].map(([network, { entries, tenant }]) => ({
    network,
    owner: tenant === undefined ? network : `tenant ${tenant}`,
    gain: Math.max(0, entries - (level?.holders.get(network)?.entries ?? 0)),
  }));
  const owners = [...Map.groupBy(gains, ({ owner }) => owner)]
    .map(([owner, networks]) => ({
      owner,
      networks,
      gain: networks.reduce((sum, { gain }) => sum + gain, 0),
    }))
    .toSorted((a, b) => b.gain - a.gain);
  const gainMin = Math.max((owners[0]?.gain ?? 0) / 2, (max * conntrackGainMinPercent) / 100);
  const heavy = owners.filter(({ owner, gain }) => owner !== undefined && gain >= gainMin);
  return (level ? heavy : heavy.slice(0, 1)).flatMap(({ networks }) => {
    const top = Math.max(...networks.map(({ gain }) => gain));
    return networks.flatMap(({ network, gain }) => (gain >= top / 2 ? (network ?? []) : []));
  });
}
