/**
 * Decides whether the probes to one member may rest. Pure.
 *
 * The searches for a path, an endpoint and an MTU count rounds, so a rest only stops their time. A member stays awake for
 * some rounds after anything about it has changed, so that they come to a result at their full speed.
 *
 * WireGuard repeats an unanswered handshake every 5 s, for 90 s after each packet, and for ever with a keepalive. A peer
 * without a session that rests for long is therefore idle: it has no keepalive, and is recreated after each round.
 */
import type { Pace } from "../path/probe-schedule.ts";
import { wireguardLimits } from "./limits.ts";

const { silentRoundsMax, settleRounds, searchRounds, idleIntervals, mtuRounds } = wireguardLimits;

export interface RoundOutcome {
  /** Equal for two rounds in which the same paths have answered. */
  readonly answers: string;
  /** Equal for two rounds after which the same choices hold. */
  readonly state: string;
  readonly isDirect: boolean;
  /** A better path is being proven. */
  readonly isUnfinished: boolean;
}

export class PeerRest {
  #awakeRounds = 0;
  #last: RoundOutcome | undefined;
  #isDown = false;
  #isIdle = false;
  #isQuick = true;
  #needsReset = false;
  /** A round has ended since the last `follow`. */
  #hasEnded = false;
  /** Intervals without a round since the MTU was last searched at full speed. */
  #restedIntervals = 0;

  /** True before the end of the first round. */
  get isNew(): boolean {
    return this.#last === undefined;
  }

  get isAwake(): boolean {
    return this.#awakeRounds > 0;
  }

  get isDown(): boolean {
    return this.#isDown;
  }

  get isIdle(): boolean {
    return this.#isIdle;
  }

  /** Asks for one round, whose answers decide about further ones. */
  probeOnce(): void {
    this.#wake(1);
  }

  /** Asks for enough rounds to notice that a path has fallen silent. */
  suspect(): void {
    this.#wake(silentRoundsMax + 1);
  }

  /** Asks for enough rounds to try the member's other endpoints. */
  search(): void {
    this.#wake(searchRounds);
  }

  /** Asks for the rounds that follow a change. */
  settle(isDirect: boolean): void {
    this.#wake(isDirect ? settleRounds : searchRounds);
  }

  /** Notes whether the member is silent and down. One that the servers see again is searched at once. */
  noteDown(isDown: boolean): void {
    if (this.#isDown && !isDown) this.search();
    this.#isDown = isDown;
  }

  /** Begins a round. Returns true if a rest has outdated the MTU of a path that is needed again. */
  begin(): boolean {
    this.#awakeRounds = Math.max(0, this.#awakeRounds - 1);
    this.#restedIntervals--;
    if (!this.#isQuick || this.#restedIntervals < mtuRounds) return false;
    this.#restedIntervals = 0;
    return true;
  }

  end(outcome: RoundOutcome): void {
    const last = this.#last;
    this.#last = outcome;
    this.#hasEnded = true;
    if (outcome.state !== last?.state) {
      // A direct path that has been found ends the search for it.
      if (outcome.isDirect && !last?.isDirect) this.#awakeRounds = 0;
      this.settle(outcome.isDirect);
    } else if (outcome.answers !== last.answers || outcome.isUnfinished) this.suspect();
  }

  /** Follows the pace of this interval. Returns true if the peer of the device must change. */
  follow(pace: Pace, hasSession: boolean): boolean {
    const wasIdle = this.#isIdle;
    this.#isQuick = pace === "quick";
    this.#restedIntervals++;
    this.#isIdle = pace !== "quick" && pace >= idleIntervals && !hasSession;
    this.#needsReset = this.#isIdle && (this.#needsReset || this.#hasEnded);
    this.#hasEnded = false;
    return this.#needsReset || this.#isIdle !== wasIdle;
  }

  /** Returns true once after each round of an idle peer. */
  takeReset(): boolean {
    const needsReset = this.#needsReset;
    this.#needsReset = false;
    return needsReset;
  }

  #wake(rounds: number): void {
    this.#awakeRounds = Math.max(this.#awakeRounds, rounds);
  }
}
