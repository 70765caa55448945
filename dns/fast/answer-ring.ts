/**
 * Assigns space in the arena to cached responses, and selects those to evict: a clock algorithm over a ring of blocks.
 * For a new response, the hand examines the next blocks and takes the adjacent ones with the lowest cost. Free space is
 * cheapest, then responses that were not requested since the hand last passed. A response that the hand passes must be
 * requested again to stay the next time (second chance). Nothing is moved, and a step is bounded: the hand examines
 * `scanMax` blocks, about 1 µs.
 *
 * Only the main thread has a ring. The threads that send the responses receive the position of each one
 * (table-step.ts). They mark requested responses in a shared array with one byte per position.
 */

/** Space is assigned in units. */
export const unitBits = 5;
export const unitBytes = 1 << unitBits;
const scanMax = 128;
/** Marks a block that contains a response; the remaining bits are its length in units. */
const liveBit = 0x8000;
const unitsMask = 0x7fff;
/** Evicting a requested response costs more than evicting any number of others. */
const requestedCost = 1 << 20;
/** Above this fraction, the space counts as full, since the rest is fragmented. */
const fullPart = 15 / 16;

export interface RingBounds {
  readonly entriesMax: number;
  readonly bytesMax: number;
}

/** One byte per unit of the arena, set by the thread that sends the response starting there. */
export function usesBuffer({ bytesMax }: RingBounds): SharedArrayBuffer {
  return new SharedArrayBuffer(Math.floor(bytesMax / unitBytes));
}

export class AnswerRing {
  readonly #entriesMax: number;
  readonly #unitsMax: number;
  /** Length and state, stored at the first unit of each block. */
  readonly #blocks: Uint16Array;
  readonly #uses: Uint8Array;
  /** Number of units that belong to blocks. */
  #end = 0;
  #hand = 0;
  #live = 0;
  #liveUnits = 0;

  constructor({ entriesMax, bytesMax }: RingBounds, uses: SharedArrayBuffer) {
    this.#entriesMax = entriesMax;
    this.#uses = new Uint8Array(uses);
    this.#unitsMax = this.#uses.length;
    this.#blocks = new Uint16Array(Math.floor(bytesMax / unitBytes));
  }

  /** True when a new response can hardly be stored without evicting another. */
  get isFull(): boolean {
    return this.#live >= this.#entriesMax || this.#liveUnits >= this.#unitsMax * fullPart;
  }

  clear(): void {
    this.#end = 0;
    this.#hand = 0;
    this.#live = 0;
    this.#liveUnits = 0;
  }

  /**
   * Reserves space for a response and returns its position in bytes.
   * @param evict called with the position of each response to evict
   * @returns -1 when the response is larger than the arena
   */
  take(bytes: number, evict: (at: number) => void): number {
    const needed = Math.ceil(bytes / unitBytes);
    if (needed > this.#unitsMax || needed > unitsMask || this.#entriesMax < 1) return -1;
    while (this.#live >= this.#entriesMax) this.#evictOne(evict);
    const grows = this.#end + needed <= this.#unitsMax;
    if (!grows) this.#closeRing();
    const run = this.#liveUnits === this.#end && grows ? undefined : this.#cheapestRun(needed, grows);
    const start = run && (run.cost === 0 || !grows) ? this.#claim(run, needed, evict) : this.#grow(needed);
    this.#blocks[start] = needed | liveBit;
    this.#uses[start] = 0;
    this.#live++;
    this.#liveUnits += needed;
    return start * unitBytes;
  }

  /** Frees the space of the response at that position. */
  free(at: number): void {
    const unit = at / unitBytes;
    const units = this.#unitsOf(unit);
    this.#blocks[unit] = units;
    this.#live--;
    this.#liveUnits -= units;
  }

  /** Turns the remaining space at the end into a regular block. */
  #closeRing(): void {
    const left = this.#unitsMax - this.#end;
    if (left > 0) this.#blocks[this.#end] = left;
    this.#end = this.#unitsMax;
  }

  #grow(needed: number): number {
    const start = this.#end;
    this.#end += needed;
    return start;
  }

  /**
   * Returns the cheapest adjacent blocks after the hand that are large enough. Blocks at the two ends of the ring are
   * not adjacent.
   * @param mayFail allows that there are none nearby
   */
  #cheapestRun(needed: number, mayFail: boolean): Run | undefined {
    let tail = this.#hand;
    let head = this.#hand;
    let units = 0;
    let cost = 0;
    let best: Run | undefined;
    for (let scanned = 0; scanned < scanMax || !(best || mayFail); scanned++) {
      if (head >= this.#end) [tail, head, units, cost] = [0, 0, 0, 0];
      cost += this.#costOf(head);
      units += this.#unitsOf(head);
      head += this.#unitsOf(head);
      while (units - this.#unitsOf(tail) >= needed) {
        cost -= this.#costOf(tail);
        units -= this.#unitsOf(tail);
        tail += this.#unitsOf(tail);
      }
      if (units < needed || cost >= (best?.cost ?? Number.POSITIVE_INFINITY)) continue;
      best = { start: tail, end: head, cost };
      if (cost === 0) break;
    }
    return best;
  }

  #claim({ start, end }: Run, needed: number, evict: (at: number) => void): number {
    for (let unit = this.#hand; unit !== start; unit = this.#next(unit)) this.#uses[unit] = 0;
    for (let unit = start; unit < end; unit += this.#unitsOf(unit)) this.#evict(unit, evict);
    const rest = end - start - needed;
    if (rest > 0) this.#blocks[start + needed] = rest;
    this.#hand = start + needed;
    return start;
  }

  /** Evicts the next response that was not requested, or any other if there is none nearby. */
  #evictOne(evict: (at: number) => void): void {
    for (let scanned = 0; ; scanned++) {
      if (this.#hand >= this.#end) this.#hand = 0;
      const unit = this.#hand;
      if (this.#isLive(unit) && (this.#uses[unit] === 0 || scanned >= scanMax)) {
        this.#evict(unit, evict);
        return;
      }
      this.#uses[unit] = 0;
      this.#hand += this.#unitsOf(unit);
    }
  }

  #evict(unit: number, evict: (at: number) => void): void {
    if (!this.#isLive(unit)) return;
    this.free(unit * unitBytes);
    evict(unit * unitBytes);
  }

  #next(unit: number): number {
    const next = unit + this.#unitsOf(unit);
    return unit >= this.#end || next >= this.#end ? 0 : next;
  }

  #costOf(unit: number): number {
    if (!this.#isLive(unit)) return 0;
    return this.#uses[unit] === 0 ? 1 : requestedCost;
  }

  #isLive(unit: number): boolean {
    return ((this.#blocks[unit] as number) & liveBit) !== 0;
  }

  #unitsOf(unit: number): number {
    return (this.#blocks[unit] as number) & unitsMask;
  }
}

interface Run {
  /** In units; blocks begin at both positions. */
  readonly start: number;
  readonly end: number;
  readonly cost: number;
}
