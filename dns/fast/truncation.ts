/**
 * Determines the part of a cached response that fits a client, with the same rules as `encodeShuffled`. If all answers
 * fit, as many additional records as possible are included, from the first one. Otherwise, the reply contains only as
 * many answers as fit, selected in the fixed order and returned in random order. Such clients are rare, so each reply
 * is computed again from the answer's rotation data.
 */
import type { AnswerTable } from "./answer-table.ts";
import { bodyHeaderBytes, truncatedBit } from "./cached-response.ts";
import { copy, nextRecord, u16 } from "./rotation.ts";

export class Truncation {
  kind: "whole" | "answers" | "additionals" = "whole";
  /** Size of the included records. */
  bytes = 0;
  /** Number of answers or additional records included; not set if all are. */
  count = 0;
  #order = new Uint16Array(64);

  /** Returns false if no part of it may be returned. */
  toFit(table: AnswerTable, slot: number, bytesMax: number): boolean {
    const { arena } = table;
    const body = table.bodyAt(slot);
    const bodyBytes = table.bodyBytes(slot);
    const isAlwaysTruncated = ((arena[body] as number) & truncatedBit) !== 0;
    this.bytes = bodyBytes - bodyHeaderBytes;
    this.kind = "whole";
    if (this.bytes <= bytesMax && !isAlwaysTruncated) return true;
    const rotateCount = table.rotateCount(slot);
    if (rotateCount === 0 || bytesMax < 0) return false;
    const turnAt = body + bodyBytes;
    const answersEnd = u16(arena, turnAt + rotateCount * 2);
    if (answersEnd > bytesMax || isAlwaysTruncated) this.#fitAnswers(arena, turnAt, rotateCount, bytesMax);
    else this.#fitAdditionals(arena, body + bodyHeaderBytes, answersEnd, bytesMax);
    return true;
  }

  /** Writes the answers that fit, shuffled. @param random a number 0 ≤ random < 2³² */
  writeAnswers(
    from: Uint8Array,
    recordsAt: number,
    turnAt: number,
    rotateCount: number,
    random: number,
    out: Uint8Array,
    outAt: number,
  ): void {
    if (this.#order.length < this.count) this.#order = new Uint16Array(this.count * 2);
    const order = this.#order;
    const orderAt = turnAt + rotateCount * 2 + 2;
    for (let i = 0; i < this.count; i++) order[i] = u16(from, orderAt + i * 2);
    let state = random | 0 || 1;
    for (let left = this.count; left > 0; left--) {
      state ^= state << 13;
      state ^= state >>> 17;
      state ^= state << 5;
      const drawn = (state >>> 0) % left;
      const answer = order[drawn] as number;
      order[drawn] = order[left - 1] as number;
      const begin = u16(from, turnAt + answer * 2);
      const length = u16(from, turnAt + answer * 2 + 2) - begin;
      copy(from, recordsAt + begin, length, out, outAt);
      outAt += length;
    }
  }

  #fitAnswers(arena: Uint8Array, turnAt: number, rotateCount: number, bytesMax: number): void {
    const orderAt = turnAt + rotateCount * 2 + 2;
    this.kind = "answers";
    this.bytes = 0;
    for (this.count = 0; this.count < rotateCount; this.count++) {
      const beginAt = turnAt + u16(arena, orderAt + this.count * 2) * 2;
      const end = this.bytes + u16(arena, beginAt + 2) - u16(arena, beginAt);
      if (end > bytesMax) return;
      this.bytes = end;
    }
  }

  #fitAdditionals(arena: Uint8Array, recordsAt: number, answersEnd: number, bytesMax: number): void {
    this.kind = "additionals";
    this.bytes = answersEnd;
    for (this.count = 0; ; this.count++) {
      const end = nextRecord(arena, recordsAt + this.bytes) - recordsAt;
      if (end > bytesMax) return;
      this.bytes = end;
    }
  }
}
