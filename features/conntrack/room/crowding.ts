/**
 * Decides which kinds of connections a node refuses, so that its conntrack table keeps room for the others. Pure.
 *
 * Each sample decides again. From the refusal level on, the node refuses:
 * - the owner with the most entries;
 * - each owner that has gained more, since the table reached that level, than the table has room left. So a second heavy
 *   owner gets half of the rest, and a large but steady one does not pay for it.
 *
 * An owner's kinds with few entries are not refused. Entries without a kind form an owner that is never refused.
 * Below the refusal level no refusal begins, and below the release level all end.
 */
import { conntrackLimits } from "./limits.ts";

const { conntrackRefusePercent, conntrackReleasePercent, conntrackGainMinPercent } = conntrackLimits;
/** The time that an agent may need from a reading to the rule in the kernel. */
const reactionMs = 300;

export interface TableUse {
  /** The entries that Linux cannot evict. */
  readonly assured: number;
  /** 0 means no limit. */
  readonly max: number;
  /** Their recent growth per millisecond; never negative. */
  readonly growthPerMs: number;
}

export interface Holder {
  readonly entries: number;
  readonly owner: string | undefined;
}

/** The estimated assured entries by the id of their kind. The key `undefined` has those of no kind. */
export type Holders = ReadonlyMap<string | undefined, Holder>;

export interface Crowding {
  /** The ids of the refused kinds. */
  readonly refused: ReadonlySet<string>;
  /** By kind, the fewest entries since the table reached the refusal level. Absent while the table has room. */
  readonly fewest?: ReadonlyMap<string | undefined, number>;
}

export const uncrowded: Crowding = { refused: new Set() };

function refusalLevel({ max, growthPerMs }: TableUse): number {
  const early = (max * conntrackRefusePercent) / 100 - growthPerMs * reactionMs;
  return Math.max(early, (max * conntrackReleasePercent) / 100);
}

function roomLeft({ assured, max }: TableUse): number {
  return Math.max(max - assured, (max * conntrackGainMinPercent) / 100);
}

export function isCrowded({ fewest }: Crowding, use: TableUse): boolean {
  const level = fewest ? (use.max * conntrackReleasePercent) / 100 : refusalLevel(use);
  return use.max > 0 && use.assured >= level;
}

/** Returns the number of entries that may arrive before a further refusal can be due. */
export function headroom(state: Crowding, use: TableUse): number {
  return state.fewest ? roomLeft(use) / 2 : refusalLevel(use) - use.assured;
}

/** Returns the state after a sample of the table. */
export function judged(before: Crowding, use: TableUse, holders: Holders): Crowding {
  if (!isCrowded(before, use)) return uncrowded;
  const kinds = [...holders].map(([id, { entries, owner }]) => {
    const fewest = before.fewest ? Math.min(entries, before.fewest.get(id) ?? 0) : entries;
    return { id, owner, entries, fewest, gain: entries - fewest };
  });
  const owners = [...Map.groupBy(kinds, ({ owner }) => owner).values()];
  const room = roomLeft(use);
  const [largest = []] = owners.toSorted((a, b) => total(b, "entries") - total(a, "entries"));
  const growing = owners.filter((own) => total(own, "gain") > room);
  const heavy = [
    ...largest.filter(({ entries }) => entries >= highest(largest, "entries") / 2),
    ...growing.flatMap((own) => own.filter(({ gain }) => gain >= Math.min(highest(own, "gain"), room) / 2)),
  ].flatMap(({ id }) => id ?? []);
  const mayBegin = use.assured >= refusalLevel(use);
  return {
    refused: new Set(heavy.filter((id) => mayBegin || before.refused.has(id))),
    fewest: new Map(kinds.map(({ id, fewest }) => [id, fewest])),
  };
}

type Measure = "entries" | "gain";

function total(kinds: readonly Record<Measure, number>[], measure: Measure): number {
  return kinds.reduce((sum, kind) => sum + kind[measure], 0);
}

function highest(kinds: readonly Record<Measure, number>[], measure: Measure): number {
  return Math.max(...kinds.map((kind) => kind[measure]));
}
