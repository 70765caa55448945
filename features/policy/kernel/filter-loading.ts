/**
 * Decides how much of a change one pass gives to the kernel, so that no container waits for the policies of another. Pure.
 *
 * The running endpoints of all owners of one change switch together, because a mixture of two versions would be a third
 * one. Those of each other owner do so too. An endpoint that arrives, or that is closed, switches alone unless the change selects it.
 *
 * Such a unit switches at once if the kernel lacks little of what it needs. Otherwise its endpoints keep their verdicts,
 * while each pass loads one slice of chains and selections that nothing uses yet. The units take turns. Large lists
 * also leave the kernel in slices.
 */
import type { Ip } from "../../../base/addr/index.ts";
import { selects } from "../../../policy/index.ts";
import { closedChain, type EndpointChain, openChain } from "./endpoint-chain.ts";
import { chainsOf, type Verdict, type Verdicts } from "./endpoint-verdicts.ts";
import { type Piece, withNeeds } from "./filter-chain.ts";
import type { JointChange, Owner } from "./filter-input.ts";
import { type Direction, directions, type FilterTable, type Selection } from "./filter-table.ts";
import { filterLimits, ruleWeight } from "./limits.ts";

/** What the kernel has. */
export interface Loaded {
  readonly table: FilterTable | undefined;
  readonly verdicts: Verdicts | undefined;
}

export interface LoadingFacts {
  readonly desired: Verdicts;
  /** Undefined if it is not known. */
  readonly loaded: Loaded | undefined;
  /** The table is written as a whole, so slices would save nothing. */
  readonly isWhole: boolean;
  /** Addresses of endpoints that have no interface yet. */
  readonly arriving: ReadonlySet<Ip>;
  /** The changes that the kernel may lack. No two have an owner in common. */
  readonly changes: ReadonlySet<JointChange>;
  /** Chooses the unit that gets the slice. */
  readonly turn: number;
  readonly sizeOf: (selection: Selection) => number;
}

type Unit = JointChange | Owner | Verdict;

export interface LoadingStep {
  readonly verdicts: Verdicts;
  /** Pieces that the table has although no verdict needs them. */
  readonly spare: readonly Piece[];
  /** The addresses whose verdict is not the desired one yet. */
  readonly waiting: ReadonlySet<Ip>;
  /** The units of these addresses. */
  readonly unfinished: ReadonlySet<Unit>;
}

export function loadingStep(facts: LoadingFacts): LoadingStep {
  const { desired, loaded, isWhole, sizeOf } = facts;
  const isLoaded = (piece: Piece) =>
    (piece.kind === "chain" ? loaded?.table?.chains.has(piece.name) : loaded?.table?.members.has(piece)) ??
    false;
  const weightOf = (piece: Piece) =>
    piece.kind === "chain" ? ruleWeight * (piece.rules.length + 1) : sizeOf(piece);
  const missingOf = (unit: readonly Verdict[]) => withNeeds(unit.flatMap(chainsOf), isLoaded);
  const isSmall = (unit: readonly Verdict[]) =>
    isWhole ||
    missingOf(unit).reduce((sum, piece) => sum + weightOf(piece), 0) <= filterLimits.filterSliceElements;
  if (loaded?.verdicts === desired || isSmall(desired.all))
    return { verdicts: desired, spare: [], waiting: new Set(), unfinished: new Set() };
  const former = formerVerdicts(facts);
  const units = [...unitsOf(facts, former)].filter(([, unit]) => !isSmall(unit));
  const large = units.map(([, unit]) => unit);
  const held = new Set(large.flat());
  const slice = firstSlice(missingOf(large[facts.turn % large.length] ?? []), weightOf);
  return {
    verdicts:
      held.size === 0
        ? desired
        : { ...desired, all: desired.all.map((each) => (held.has(each) ? former(each) : each)) },
    spare: [...withNeeds(large.flat().flatMap(chainsOf)).filter(isLoaded), ...slice],
    waiting: new Set(held.values().flatMap(({ endpoint }) => endpoint.ips)),
    unfinished: new Set(units.map(([key]) => key)),
  };
}

/** Returns the lists of the kernel's table that stay for a later pass, although the next table does not need them. */
export function lingering({ table }: Loaded, isNeeded: (selection: Selection) => boolean): readonly Piece[] {
  const unused = [...(table?.members.keys() ?? [])].filter((each) => "values" in each && !isNeeded(each));
  return unused.slice(firstSlice(unused, (each) => table?.members.get(each)?.size ?? 0).length);
}

/** Returns at least one piece, if there is any. */
function firstSlice<T>(pieces: readonly T[], weightOf: (piece: T) => number): readonly T[] {
  let weight = 0;
  const end = pieces.findIndex((piece) => {
    weight += weightOf(piece);
    return weight > filterLimits.filterSliceElements;
  });
  return end < 0 ? pieces : pieces.slice(0, Math.max(1, end));
}

/** Leaves out the endpoints whose verdict stays. */
function unitsOf(
  { desired, changes }: LoadingFacts,
  former: (verdict: Verdict) => Verdict,
): ReadonlyMap<Unit, readonly Verdict[]> {
  const units = new Map<Unit, Verdict[]>();
  for (const verdict of desired.all) {
    const before = former(verdict);
    const pairs = directions.map((direction) => [before[direction], inEffect(verdict, direction, desired)]);
    if (pairs.every(([a, b]) => a?.name === b?.name) && before.resolver?.name === verdict.resolver?.name)
      continue;
    const { endpoint } = verdict;
    const owner = desired.tenants.get(endpoint.network);
    const change = changes.values().find(({ owners }) => owners.has(owner));
    const isAlone =
      pairs.flat().includes(closedChain) && !change?.policies.some((each) => selects(each, endpoint));
    units.getOrInsert(isAlone ? verdict : (change ?? owner), []).push(verdict);
  }
  return units;
}

/** Returns a function for the verdict that the kernel gives to an endpoint now. */
function formerVerdicts({ loaded, arriving }: LoadingFacts): (verdict: Verdict) => Verdict {
  const byIp = new Map(loaded?.verdicts?.all.map((each) => [each.endpoint.ips[0], each]));
  return ({ endpoint }) => {
    if (!loaded || endpoint.ips.length === 0 || endpoint.ips.some((ip) => arriving.has(ip)))
      return { endpoint, egress: closedChain, ingress: closedChain };
    const before = { ...byIp.get(endpoint.ips[0]), endpoint };
    const [egress, ingress] = directions.map((direction) => inEffect(before, direction, loaded.verdicts));
    return { ...before, egress, ingress };
  };
}

/** An endpoint without a chain is closed in a guarded network. */
function inEffect(verdict: Verdict, direction: Direction, among: Verdicts | undefined): EndpointChain {
  return (
    verdict[direction] ?? (among?.guarded[direction].has(verdict.endpoint.network) ? closedChain : openChain)
  );
}
