/**
 * Decides from the answers to probes whether one path works. Pure; time is counted in turns, so a suspended process does
 * not mistake its own pause for silence.
 *
 * A working path gets one probe per turn, small or of full size. After a miss it gets both, which tells a silent path
 * from a narrow one. A silent path gets only small ones. While only smaller probes are answered, each turn divides the range of possible limits by eight.
 * One answer of full size ends a fault, however late it arrives, unless loss-count.ts has found that many are lost.
 */
import { LossCount } from "./loss-count.ts";

export interface PathFault {
  readonly cause: "silent" | "size";
  /** For `size`: the largest packet that passes. */
  readonly sizeBytes?: number;
  /**
   * Percentage of lost probes, if others are answered. The cause is then `silent`, as earlier servers know only two
   * causes.
   */
  readonly lossPercent?: number;
  /** Wall time of the first miss. */
  readonly sinceMs: number;
}

export const smallProbeBytes = 64;
const searchSteps = 8;
/** Turns in which a size must fail before the search forgets that it has passed. */
const shrinkTurns = 3;

/** The state since the last answer of full size. */
interface Doubt {
  readonly sinceMs: number;
  turns: number;
  /** Consecutive turns without any answer. */
  silentTurns: number;
  /** Turns with an answer to a smaller probe, since the path was last silent. */
  narrowTurns: number;
  /** The largest size that is known to pass, and the smallest that is known to fail. */
  passes: number;
  fails: number;
  /** Consecutive turns in which only sizes below `passes` were answered. */
  shrunkTurns: number;
  cause?: PathFault["cause"];
}

export class PathCheck {
  readonly losses = new LossCount();
  #hasWorked = false;
  #doubt: Doubt | undefined;
  #sent: readonly number[] = [];
  #largest = 0;
  #fullBytes = 0;

  /** True once a probe of full size was answered. */
  get hasWorked(): boolean {
    return this.#hasWorked;
  }

  /** Turns since the last answer of full size. */
  get missedTurns(): number {
    return this.#doubt?.turns ?? 0;
  }

  get fault(): PathFault | undefined {
    if (!this.#doubt?.cause) return this.losses.loss && { cause: "silent", ...this.losses.loss };
    const { cause, passes, sinceMs } = this.#doubt;
    return { cause, ...(cause === "size" && { sizeBytes: passes }), sinceMs };
  }

  /** True if the next turn should have a burst for the count of losses. */
  get wantsSamples(): boolean {
    return this.#hasWorked && !this.#doubt?.cause && (this.losses.isCounting || this.missedTurns === 1);
  }

  /**
   * Begins a turn, and returns the sizes to send. They ascend, because a stateful firewall tracks only the last one.
   * @param isFullDue false if a small probe is enough for a path that works or is silent
   */
  begin(fullBytes: number, isFullDue: boolean): readonly number[] {
    const doubt = this.#doubt;
    this.#fullBytes = fullBytes;
    const isKnown = doubt ? doubt.cause === "silent" && doubt.silentTurns > 0 : this.#hasWorked;
    if (isKnown && !isFullDue) {
      this.#sent = [smallProbeBytes];
      return this.#sent;
    }
    const smaller = doubt ? new Set([smallProbeBytes, ...searchSizes(doubt)]) : [];
    // After a miss, two probes of full size are sent, so that a random loss is not mistaken for a limit on the size.
    this.#sent = [
      ...[...smaller].filter((bytes) => bytes < fullBytes),
      fullBytes,
      ...(doubt ? [fullBytes] : []),
    ];
    return this.#sent;
  }

  answered(bytes: number): void {
    this.#largest = Math.max(this.#largest, bytes);
  }

  /** Ends the turn. The path fails after `turnsMax` turns without an answer of full size. */
  end(turnsMax: number, beganAtMs: number): void {
    this.losses.end(beganAtMs);
    const largest = this.#largest;
    const fullBytes = this.#fullBytes;
    this.#largest = 0;
    if (largest >= (this.#doubt ? fullBytes : (this.#sent.at(-1) ?? 0))) {
      this.#hasWorked = true;
      this.#doubt = undefined;
      return;
    }
    const counts = { turns: 0, silentTurns: 0, narrowTurns: 0, shrunkTurns: 0 };
    this.#doubt ??= { sinceMs: beganAtMs, passes: 0, fails: fullBytes, ...counts };
    const doubt = this.#doubt;
    doubt.turns++;
    doubt.silentTurns = largest > 0 ? 0 : doubt.silentTurns + 1;
    if (largest > 0) narrow(doubt, largest, this.#sent);
    if (doubt.silentTurns >= turnsMax) Object.assign(doubt, { cause: "silent", narrowTurns: 0, passes: 0 });
    // The first missed turn sent only one probe, so it cannot be among the narrow turns.
    else if (doubt.narrowTurns >= turnsMax - 1) doubt.cause = "size";
  }
}

function narrow(doubt: Doubt, largest: number, sent: readonly number[]): void {
  doubt.narrowTurns++;
  doubt.shrunkTurns = largest < doubt.passes ? doubt.shrunkTurns + 1 : 0;
  if (doubt.shrunkTurns > 0 && doubt.shrunkTurns < shrinkTurns) return;
  doubt.shrunkTurns = 0;
  doubt.passes = largest;
  doubt.fails = sent.find((bytes) => bytes > largest) ?? doubt.fails;
}

/** Both bounds are probed again, so the search recovers from a lost probe and follows a limit that moves. */
function searchSizes({ passes, fails }: Doubt): number[] {
  if (passes === 0) return [];
  return Array.from(
    { length: searchSteps + 1 },
    (_, step) => passes + Math.ceil(((fails - passes) * step) / searchSteps),
  );
}
