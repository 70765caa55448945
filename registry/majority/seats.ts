/**
 * The record that names the server processes whose majority confirms reads, and the rule by which each of them changes it
 * (docs/internals/invariants.md#a-majority-confirms-reads). Pure.
 *
 * The record goes round through three states. While it *gathers*, each server takes its seat, and the last one makes it
 * *complete*. Only then do reads use it. As soon as one seat is vacant, it *dissolves*: the others leave too, and it gathers
 * again when the remaining seats can form no majority.
 *
 * Always holds: a seat of a formed record is vacated only by its own process, which has stopped confirming reads, or for a
 * process that has ended.
 */
import * as z from "zod";
import { decode } from "../codec.ts";

const seatsSchema = z.object({
  /** The store's id. A restored or forced store has another one, and none of these processes serves it. */
  store: z.string(),
  /** The id of each member of etcd → the process of its server. */
  taken: z.record(z.string(), z.string()),
  /** The number of seats with which the record was formed; absent while it gathers. */
  size: z.int().min(1).exactOptional(),
});

export type Seats = z.infer<typeof seatsSchema>;

export interface SeatsEntry extends Seats {
  /** The revision of the record. That of a complete record is its *term*. */
  readonly revision: number;
}

export interface SeatHolder {
  readonly store: string;
  readonly member: string;
  readonly process: string;
}

export function decodeSeats(bytes: Uint8Array): Seats | undefined {
  return decode(seatsSchema, bytes);
}

export function majorityOf(size: number): number {
  return Math.floor(size / 2) + 1;
}

export function isComplete({ taken, size }: Seats): boolean {
  return Object.keys(taken).length === size;
}

/**
 * Returns the record that this server should write, if any.
 * @param group the processes of all servers, if this one can work with them
 */
export function nextSeats(
  seats: Seats | undefined,
  { store, member, process }: SeatHolder,
  group: readonly string[] | undefined,
): Seats | undefined {
  if (seats?.size !== undefined) {
    const holders = Object.values(seats.taken);
    const isSameGroup = group?.length === holders.length && group.every((each) => holders.includes(each));
    return isSameGroup && isComplete(seats) ? undefined : withoutSeat(seats, member);
  }
  if (!group) return seats && withoutSeat(seats, member);
  const kept = Object.entries(seats?.taken ?? {}).filter(([, holder]) => group.includes(holder));
  const taken = { ...Object.fromEntries(kept), [member]: process };
  if (Object.keys(taken).length === group.length) return { store, taken, size: group.length };
  return seats?.taken[member] === process ? undefined : { store, taken };
}

/** Returns undefined if the seat is vacant. */
export function withoutSeat({ store, taken, size }: Seats, member: string): Seats | undefined {
  const { [member]: holder, ...rest } = taken;
  if (holder === undefined) return undefined;
  if (size === undefined) return { store, taken: rest };
  // Without a majority the others can confirm no read, so an answer need not reach them.
  const isDissolved = Object.keys(rest).length < majorityOf(size);
  return isDissolved ? { store, taken: {} } : { store, taken: rest, size };
}
