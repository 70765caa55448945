/**
 * Gives a prober's targets their turns at two fixed rates, one for quick targets and one for resting ones. Pure.
 *
 * Always holds: a target learns its next turn when it takes the current one, and that turn never moves to a later time.
 * A prober can therefore announce it to the other node, however much the fabric grows meanwhile.
 */

/** A target's place in the schedule. Only the schedule changes it. */
export interface Booking {
  dueTurn: number;
  isQuick: boolean;
}

/** `quick`, or the minimum number of turns for which the target rests. */
export type Pace = "quick" | number;

export function newBooking(): Booking {
  return { dueTurn: Number.POSITIVE_INFINITY, isQuick: false };
}

/** Hands out consecutive slots, `perTurn` in each turn. */
class Slots {
  readonly #perTurn: number;
  #last = 0;

  constructor(perTurn: number) {
    this.#perTurn = perTurn;
  }

  /** Returns the first turn after `turn` that has room. Abandoned slots cannot push it beyond one round of all targets. */
  book(turn: number, targets: number): number {
    const first = turn * this.#perTurn;
    this.#last = Math.min(Math.max(this.#last, first) + 1, first + targets);
    return Math.ceil(this.#last / this.#perTurn);
  }
}

export class ProbeSchedule {
  readonly #quick: Slots;
  readonly #resting: Slots;
  #turn = 0;

  constructor(quickPerTurn: number, restingPerTurn: number) {
    this.#quick = new Slots(quickPerTurn);
    this.#resting = new Slots(restingPerTurn);
  }

  /** Returns the number of turns until the target's next one. */
  turnsUntil({ dueTurn }: Booking): number {
    return dueTurn - this.#turn;
  }

  /** Begins a turn, and returns the targets that take it. A new target takes its first turn like a quick one. */
  advance<Target extends { readonly booking: Booking }>(
    targets: readonly Target[],
    paceOf: (target: Target) => Pace,
  ): Target[] {
    const turn = ++this.#turn;
    const paces = targets.map(paceOf);
    for (const [at, { booking }] of targets.entries()) {
      const isNew = booking.dueTurn === Number.POSITIVE_INFINITY;
      if (booking.isQuick || !(isNew || paces[at] === "quick")) continue;
      booking.dueTurn = Math.min(booking.dueTurn, this.#quick.book(turn - 1, targets.length));
      booking.isQuick = true;
    }
    return targets.filter(({ booking }, at) => {
      if (booking.dueTurn > turn) return false;
      const pace = paces[at] ?? "quick";
      booking.isQuick = pace === "quick";
      booking.dueTurn =
        pace === "quick"
          ? this.#quick.book(turn, targets.length)
          : Math.max(turn + pace, this.#resting.book(turn, targets.length));
      return true;
    });
  }
}

export const restLimits = {
  /** Other nodes up to which unused paths get their whole budget. In a larger fabric they wait anyway, and get half. */
  smallFabricNodesMax: 8,
  /** Other nodes up to which a path through a relay rests no longer than a direct one. */
  relayedNodesMax: 4,
} as const;

/** Returns the factor by which all unused paths rest longer than their budget requires. */
export function restFactor(otherNodes: number): number {
  return otherNodes > restLimits.smallFabricNodesMax ? 2 : 1;
}

/**
 * Returns the factor by which an unused path through a relay rests longer than a direct one. A relay forwards the probes
 * of all nodes, so its cost stays flat only if each node sends fewer in a larger fabric.
 */
export function relayedRestFactor(otherNodes: number): number {
  return Math.max(1, Math.ceil(otherNodes / restLimits.relayedNodesMax));
}
