/**
 * A model of the reads that a majority of servers confirms (docs/internals/invariants.md#a-majority-confirms-reads), and a
 * search of all its states. The servers change their record with the product's own functions.
 *
 * The model follows one write, and asks whether a read can miss it after a client has learned of it. It allows more than the
 * product does, so that it needs no messages, memories or clocks:
 * - A server may act on any record that was ever stored, and on any list of servers that ever held.
 * - Only the majority that an answer waits for hears of the write. More knowledge could only help a read.
 * - A server stops confirming reads at the last moment, when it vacates its seat.
 * - A read asks its majority in one step. Servers only learn and leave, so a slower read could do no more.
 */
import { isComplete, majorityOf, nextSeats, type Seats, withoutSeat } from "../../registry/majority/seats.ts";

/** Steps of the design that a search can leave out, to show that it finds their absence. */
export type Omission =
  | "spread writes"
  | "spread answers"
  | "leave before vacating"
  | "a new id per process"
  | "keep the record in a restore";

export interface Bounds {
  readonly servers: number;
  /** Restarts, replacements, joins, restores and forced quorums. */
  readonly changesMax: number;
  readonly termsMax: number;
  readonly omits?: Omission;
}

interface Term {
  readonly holders: readonly string[];
  readonly left: readonly string[];
  /** The record at the time of the write, relative to this term. */
  readonly write: "earlier" | "within" | "later";
}

interface State {
  readonly store: string;
  readonly seats?: Seats | undefined;
  readonly terms: readonly Term[];
  /** The running processes. The first letter of each is its member of etcd. */
  readonly running: readonly string[];
  readonly groups: readonly (readonly string[])[];
  readonly changes: number;
  readonly isWritten: boolean;
  readonly hasGatheredSinceWrite: boolean;
  /** The processes that have heard of the write; present once a client has learned of it. */
  readonly heard?: readonly string[] | undefined;
}

type Step = readonly [what: string, next: State];

/** Returns the number of states, and the shortest way to an outdated read if there is one. */
export function explore(bounds: Bounds): { readonly states: number; readonly counterexample?: string[] } {
  const running = [..."abcdefg"].slice(0, bounds.servers).map((member) => `${member}0`);
  const unwritten = { isWritten: false, hasGatheredSinceWrite: false };
  const first: State = { store: "0", terms: [], running, groups: [running], changes: 0, ...unwritten };
  const ways = new Map<string, readonly [from: string, what: string] | undefined>([
    [keyOf(first), undefined],
  ]);
  for (const [key, way] of ways) {
    const state = JSON.parse(key) as State;
    const read = outdatedRead(state);
    if (read) {
      const counterexample = [read];
      for (let at = way; at; at = ways.get(at[0])) counterexample.unshift(at[1]);
      return { states: ways.size, counterexample };
    }
    for (const [what, next] of steps(state, bounds))
      if (next.terms.length <= bounds.termsMax && !ways.has(keyOf(next))) ways.set(keyOf(next), [key, what]);
  }
  return { states: ways.size };
}

function keyOf({ seats, heard, ...rest }: State): string {
  const taken = Object.fromEntries(Object.entries(seats?.taken ?? {}).toSorted());
  return JSON.stringify({ ...rest, seats: seats && { ...seats, taken }, heard });
}

/** A read through etcd is current, and so is one in a term that began after the write. */
function outdatedRead({ terms, running, heard }: State): string | undefined {
  for (const [number, { holders, left, write }] of terms.entries()) {
    const unaware = holders.filter(
      (each) => running.includes(each) && !left.includes(each) && !heard?.includes(each),
    );
    if (heard && write !== "earlier" && unaware.length >= majorityOf(holders.length))
      return `${unaware.join(" and ")} confirm a read in term ${number} without the write`;
  }
  return undefined;
}

function* steps(state: State, bounds: Bounds): Generator<Step> {
  yield* seatSteps(state, bounds);
  if (!state.isWritten) yield ["etcd commits the write", written(state)];
  else if (!state.heard) yield* answers(state, bounds);
  if (state.changes < bounds.changesMax) yield* changes({ ...state, changes: state.changes + 1 }, bounds);
}

function written(state: State): State {
  const isFormed = ownSeats(state)?.size !== undefined;
  const terms = state.terms.map((term, number): Term => {
    return { ...term, write: isFormed && number === state.terms.length - 1 ? "within" : "later" };
  });
  return { ...state, terms, isWritten: true, hasGatheredSinceWrite: !isFormed };
}

/** `Majority.spread`. A term that was dissolved before the write can neither be in a memory with the write, nor end a round. */
function* answers(state: State, { omits }: Bounds): Generator<Step> {
  const spreads = state.terms
    .filter(({ write }) => write !== "later")
    .flatMap(({ holders }) => subsets(holders, majorityOf(holders.length)));
  if (state.hasGatheredSinceWrite) spreads.push([]);
  for (const heard of omits === "spread writes" ? [[]] : spreads)
    yield [`the write is acknowledged, known to [${heard}]`, { ...state, heard }];
  for (const heard of omits === "spread answers" ? [[]] : spreads)
    yield [`a read returns the write, known to [${heard}]`, { ...state, heard }];
}

function* seatSteps(state: State, { omits }: Bounds): Generator<Step> {
  const seats = ownSeats(state);
  for (const process of state.running)
    for (const group of [undefined, ...state.groups.filter((each) => each.includes(process))]) {
      const next = nextSeats(seats, { store: state.store, member: process.charAt(0), process }, group);
      const leaver = omits === "leave before vacating" ? undefined : process;
      if (next) yield [`${process} stores ${JSON.stringify(next.taken)}`, stored(state, next, leaver)];
    }
  for (const member of Object.keys(seats?.taken ?? {})) {
    const next =
      seats && !state.running.some((each) => each.startsWith(member)) && withoutSeat(seats, member);
    if (next) yield [`the operator forgets ${member}`, stored(state, next)];
  }
}

function stored(state: State, seats: Seats | undefined, leaver?: string): State {
  const leave = (term: Term): Term =>
    leaver && term.holders.includes(leaver)
      ? { ...term, left: [...new Set([...term.left, leaver])].toSorted() }
      : term;
  const terms = ownSeats(state)?.size === undefined ? [...state.terms] : state.terms.map(leave);
  if (seats && isComplete(seats))
    terms.push({ holders: Object.values(seats.taken).toSorted(), left: [], write: "earlier" });
  const hasGatheredSinceWrite = state.isWritten && (state.hasGatheredSinceWrite || seats?.size === undefined);
  return { ...state, seats, terms, hasGatheredSinceWrite };
}

function* changes(state: State, { omits }: Bounds): Generator<Step> {
  const { running, changes: count } = state;
  const withServers = (now: readonly string[]): State => {
    return { ...state, running: now.toSorted(), groups: [...state.groups, now.toSorted()] };
  };
  const newcomer = `${"xyz".charAt(count - 1)}0`;
  // All servers are alike at first, so each change needs to try only one more of them.
  for (const process of running.slice(0, count)) {
    const others = running.filter((each) => each !== process);
    if (omits === "a new id per process")
      yield [`${process} restarts`, { ...state, heard: state.heard?.filter((each) => each !== process) }];
    else yield [`${process} restarts`, withServers([...others, process.charAt(0) + count])];
    yield [`${newcomer} replaces ${process}`, withServers([...others, newcomer])];
    yield [`${process} is lost`, withServers(others)];
  }
  yield [`${newcomer} joins`, withServers([...running, newcomer])];
  // Otherwise a restore into the running store is one more write.
  if (omits === "keep the record in a restore")
    yield ["a restore deletes the record", stored(state, undefined)];
  // Both give the store another id, end all processes, and may lose the write. The old record stays.
  const anew = running.map((process) => process.charAt(0) + count);
  const lost = { terms: [], isWritten: false, hasGatheredSinceWrite: false, heard: undefined };
  yield [
    "etcd is restored or forced",
    { ...state, ...lost, store: `${count}`, running: anew, groups: [anew] },
  ];
}

function ownSeats({ seats, store }: State): Seats | undefined {
  return seats?.store === store ? seats : undefined;
}

function subsets(items: readonly string[], size: number): string[][] {
  if (size === 0) return [[]];
  return items.flatMap((first, at) => subsets(items.slice(at + 1), size - 1).map((rest) => [first, ...rest]));
}
