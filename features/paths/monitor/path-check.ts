/**
 * Decides from the answers to probes whether one path works. Pure; time is counted in intervals, so a suspended process does
 * not mistake its own pause for silence.
 *
 * A working path gets one probe per interval, small or of full size. After a miss it gets both, which tells a silent path
 * from a narrow one. A silent path gets only small ones. While only smaller probes are answered, each interval divides the range of possible limits by eight.
 * One answer of full size ends a fault, however late it arrives, unless loss-count.ts has found that many are lost.
 */
import { LossCount } from "./loss-count.ts";

export interface PathFault {
  readonly cause: "silent" | "size";
  /** For `size`: the largest packet that passes. */
  readonly sizeBytes?: number;
  /** Percentage of lost probes, if others are answered. The cause is then `silent`. */
  readonly lossPercent?: number;
  /** Wall time of the first miss. */
  readonly sinceMs: number;
}

export const smallProbeBytes = 64;
const searchSteps = 8;
/** Intervals in which a size must fail before the search forgets that it has passed. */
const shrinkIntervals = 3;

/** The state since the last answer of full size. */
interface Suspicion {
  readonly sinceMs: number;
  intervals: number;
  /** Consecutive intervals without any answer. */
  silentIntervals: number;
  /** Intervals with an answer to a smaller probe, since the path was last silent. */
  narrowIntervals: number;
  /** The largest size that is known to pass, and the smallest that is known to fail. */
  passes: number;
  fails: number;
  /** Consecutive intervals in which only sizes below `passes` were answered. */
  shrunkIntervals: number;
  cause?: PathFault["cause"];
}

export class PathCheck {
  readonly losses = new LossCount();
  #hasWorked = false;
  #suspicion: Suspicion | undefined;
  #sent: readonly number[] = [];
  #largest = 0;
  #fullBytes = 0;

  /** True once a probe of full size was answered. */
  get hasWorked(): boolean {
    return this.#hasWorked;
  }

  /** Intervals since the last answer of full size. */
  get missedIntervals(): number {
    return this.#suspicion?.intervals ?? 0;
  }

  get fault(): PathFault | undefined {
    if (!this.#suspicion?.cause) return this.losses.loss && { cause: "silent", ...this.losses.loss };
    const { cause, passes, sinceMs } = this.#suspicion;
    return { cause, ...(cause === "size" && { sizeBytes: passes }), sinceMs };
  }

  /** True if the next interval should have a burst for the count of losses. */
  get wantsSamples(): boolean {
    return (
      this.#hasWorked && !this.#suspicion?.cause && (this.losses.isCounting || this.missedIntervals === 1)
    );
  }

  /**
   * Begins an interval, and returns the sizes to send. They ascend, because a stateful firewall tracks only the last one.
   * @param isFullDue false if a small probe is enough for a path that works or is silent
   */
  begin(fullBytes: number, isFullDue: boolean): readonly number[] {
    const suspicion = this.#suspicion;
    this.#fullBytes = fullBytes;
    const isKnown = suspicion
      ? suspicion.cause === "silent" && suspicion.silentIntervals > 0
      : this.#hasWorked;
    if (isKnown && !isFullDue) {
      this.#sent = [smallProbeBytes];
      return this.#sent;
    }
    const smaller = suspicion ? new Set([smallProbeBytes, ...searchSizes(suspicion)]) : [];
    // After a miss, two probes of full size are sent, so that a random loss is not mistaken for a limit on the size.
    this.#sent = [
      ...[...smaller].filter((bytes) => bytes < fullBytes),
      fullBytes,
      ...(suspicion ? [fullBytes] : []),
    ];
    return this.#sent;
  }

  answered(bytes: number): void {
    this.#largest = Math.max(this.#largest, bytes);
  }

  /** Ends the interval. The path fails after `intervalsMax` intervals without an answer of full size. */
  end(intervalsMax: number, beganAtMs: number): void {
    this.losses.end(beganAtMs);
    const largest = this.#largest;
    const fullBytes = this.#fullBytes;
    this.#largest = 0;
    if (largest >= (this.#suspicion ? fullBytes : (this.#sent.at(-1) ?? 0))) {
      this.#hasWorked = true;
      this.#suspicion = undefined;
      return;
    }
    const counts = { intervals: 0, silentIntervals: 0, narrowIntervals: 0, shrunkIntervals: 0 };
    this.#suspicion ??= { sinceMs: beganAtMs, passes: 0, fails: fullBytes, ...counts };
    const suspicion = this.#suspicion;
    suspicion.intervals++;
    suspicion.silentIntervals = largest > 0 ? 0 : suspicion.silentIntervals + 1;
    if (largest > 0) narrow(suspicion, largest, this.#sent);
    if (suspicion.silentIntervals >= intervalsMax)
      Object.assign(suspicion, { cause: "silent", narrowIntervals: 0, passes: 0 });
    // The first missed interval sent only one probe, so it cannot be among the narrow intervals.
    else if (suspicion.narrowIntervals >= intervalsMax - 1) suspicion.cause = "size";
  }
}

function narrow(suspicion: Suspicion, largest: number, sent: readonly number[]): void {
  suspicion.narrowIntervals++;
  suspicion.shrunkIntervals = largest < suspicion.passes ? suspicion.shrunkIntervals + 1 : 0;
  if (suspicion.shrunkIntervals > 0 && suspicion.shrunkIntervals < shrinkIntervals) return;
  suspicion.shrunkIntervals = 0;
  suspicion.passes = largest;
  suspicion.fails = sent.find((bytes) => bytes > largest) ?? suspicion.fails;
}

/** Both bounds are probed again, so the search recovers from a lost probe and follows a limit that moves. */
function searchSizes({ passes, fails }: Suspicion): number[] {
  if (passes === 0) return [];
  return Array.from(
    { length: searchSteps + 1 },
    (_, step) => passes + Math.ceil(((fails - passes) * step) / searchSteps),
  );
}
