/**
 * Decides whether the probes to one member may rest. Pure.
 *
 * The searches for a path, an endpoint and an MTU count turns, so a rest only stops their time. A member stays awake for
 * some turns after anything about it has changed, so that they come to a result at their full speed.
 *
 * WireGuard repeats an unanswered handshake every 5 s, for 90 s after each packet, and for ever with a keepalive. A peer
 * without a session that rests for long is therefore parked: it has no keepalive, and is recreated after each turn.
 */
import type { Pace } from "../path/probe-schedule.ts";
import { wireguardLimits } from "./limits.ts";

const { silentTurnsMax, settleTurns, searchTurns, parkTurns, mtuTurns } = wireguardLimits;

export interface TurnOutcome {
  /** Equal for two turns in which the same paths have answered. */
  readonly answers: string;
  /** Equal for two turns after which the same choices hold. */
  readonly state: string;
  readonly isDirect: boolean;
  /** A better path is being proven. */
  readonly isUnfinished: boolean;
}

export class PeerRest {
  #awakeTurns = 0;
  #last: TurnOutcome | undefined;
  #isDown = false;
  #isParked = false;
  #needsReset = false;
  /** A turn has ended since the last `follow`. */
  #hasEnded = false;
  /** Intervals without a turn since the MTU was last searched at full speed. */
  #restedTurns = 0;

  /** True before the end of the first turn. */
  get isNew(): boolean {
    return this.#last === undefined;
  }

  get isAwake(): boolean {
    return this.#awakeTurns > 0;
  }

  get isDown(): boolean {
    return this.#isDown;
  }

  get isParked(): boolean {
    return this.#isParked;
  }

  /** Asks for one turn, whose answers decide about further ones. */
  glance(): void {
    this.#wake(1);
  }

  /** Asks for enough turns to notice that a path has fallen silent. */
  doubt(): void {
    this.#wake(silentTurnsMax + 1);
  }

  /** Asks for enough turns to try the member's other endpoints. */
  search(): void {
    this.#wake(searchTurns);
  }

  /** Asks for the turns that follow a change. */
  settle(isDirect: boolean): void {
    this.#wake(isDirect ? settleTurns : searchTurns);
  }

  /** Notes whether the member is silent and down. One that the servers see again is searched at once. */
  noteDown(isDown: boolean): void {
    if (this.#isDown && !isDown) this.search();
    this.#isDown = isDown;
  }

  /** Begins a turn. Returns true if a rest has outdated the MTU of a path that is needed again. */
  begin(isQuick: boolean): boolean {
    this.#awakeTurns = Math.max(0, this.#awakeTurns - 1);
    this.#restedTurns--;
    if (!isQuick || this.#restedTurns < mtuTurns) return false;
    this.#restedTurns = 0;
    return true;
  }

  end(outcome: TurnOutcome): void {
    const last = this.#last;
    this.#last = outcome;
    this.#hasEnded = true;
    if (outcome.state !== last?.state) {
      // A direct path that has been found ends the search for it.
      if (outcome.isDirect && !last?.isDirect) this.#awakeTurns = 0;
      this.settle(outcome.isDirect);
    } else if (outcome.answers !== last.answers || outcome.isUnfinished) this.doubt();
  }

  /** Follows the pace of this interval. Returns true if the peer of the device must change. */
  follow(pace: Pace, hasSession: boolean): boolean {
    const wasParked = this.#isParked;
    this.#restedTurns++;
    this.#isParked = pace !== "quick" && pace >= parkTurns && !hasSession;
    this.#needsReset = this.#isParked && (this.#needsReset || this.#hasEnded);
    this.#hasEnded = false;
    return this.#needsReset || this.#isParked !== wasParked;
  }

  /** Returns true once after each turn of a parked peer. */
  takeReset(): boolean {
    const needsReset = this.#needsReset;
    this.#needsReset = false;
    return needsReset;
  }

  #wake(turns: number): void {
    this.#awakeTurns = Math.max(this.#awakeTurns, turns);
  }
}
