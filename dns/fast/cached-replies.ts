/**
 * Builds replies from cached responses. Each reply replaces its query in the buffer and keeps the query's id and
 * question. This takes about 0.2 µs; the rest of a query's cost is in the kernel. A response that is too large for its
 * client is truncated as in the general path (truncation.ts).
 *
 * A property test compares the result with `encodeMessage` of the same reply (cached-replies.test.ts).
 */

import { type ClientView, type CookieJar, cookieBytes } from "../serve/cookie.ts";
import { plainUdpBytesMax } from "../serve/reply.ts";
import { headerBytes } from "../wire/message.ts";
import { cookieOption, typeNumbers } from "../wire/numbers.ts";
import type { AnswerTable } from "./answer-table.ts";
import { type ScopeRange, scopeOf, writeScope } from "./cache-scopes.ts";
import { bodyHeaderBytes, optBytes, truncatedBit } from "./cached-response.ts";
import { hashQuestion, QueryView, viewQuery } from "./query-view.ts";
import { copy, writeRotated } from "./rotation.ts";
import { Truncation } from "./truncation.ts";

export class CachedReplies {
  readonly #table: AnswerTable;
  readonly #cookies: CookieJar | undefined;
  readonly #view = new QueryView();
  readonly #shown = new Uint8Array(cookieBytes);
  readonly #truncation = new Truncation();
  #foundSlot = 0;
  #cookieValid = false;
  /** An option at the end of every OPT record. */
  #notice: Uint8Array = new Uint8Array(0);
  scopes: readonly ScopeRange[] = [];

  /** @param cookies absent: cookies are ignored */
  constructor(table: AnswerTable, cookies?: CookieJar) {
    this.#table = table;
    this.#cookies = cookies;
  }

  /** @param option complete, with its code and length; empty for none */
  setNotice(option: Uint8Array): void {
    this.#notice = option;
  }

  /**
   * Returns true if there is a cached response to the query at `message[start, start + length)`; `write` then creates
   * the reply. Returns false if the general path must reply: the query is not plain, there is no response, no part of
   * it fits into `room` or the client's limit, or the client must send a valid cookie first.
   */
  find(message: Uint8Array, start: number, length: number, room: number, client: ClientView): boolean {
    const view = this.#view;
    if (!viewQuery(message, start, length, view)) return false;
    const { questionEnd } = view;
    const table = this.#table;
    const slot =
      this.scopes.length === 0
        ? table.slotOf(message, start + headerBytes, questionEnd - headerBytes, view.hash)
        : this.#scopedSlot(message, start + headerBytes, start + questionEnd, scopeOf(client, this.scopes));
    if (slot < 0) return false;
    const { udpBytesMax } = table.bounds;
    const limit = view.edns
      ? Math.max(plainUdpBytesMax, Math.min(view.udpBytes, udpBytesMax))
      : plainUdpBytesMax;
    this.#foundSlot = slot;
    const recordBytesMax = Math.min(limit, room) - questionEnd - this.#optBytes();
    if (!this.#truncation.toFit(table, slot, recordBytesMax)) return false;
    table.noteUse(slot);
    this.#cookieValid = view.cookieBytes !== 0 && this.#takeCookie(message, client);
    return this.#cookieValid || view.cookieBytes === 0 || this.#cookies?.required !== true;
  }

  /** Hash of the last query found; equal for the same question in any case. */
  get foundHash(): number {
    return this.#view.hash;
  }

  /** True when the last query found had a valid cookie. */
  get foundCookieValid(): boolean {
    return this.#cookieValid;
  }

  /**
   * Replaces the last query found with its reply and returns the length.
   * @param random a number 0 ≤ random < 2³², which determines the order of the answers
   */
  write(message: Uint8Array, start: number, random: number, client: ClientView): number {
    const table = this.#table;
    const truncation = this.#truncation;
    const { arena } = table;
    const { questionEnd } = this.#view;
    const slot = this.#foundSlot;
    const body = table.bodyAt(slot);
    this.#writeFlags(message, start, arena, body);
    for (let i = 2; i < bodyHeaderBytes; i++) message[start + 4 + i] = arena[body + i] as number;
    const recordsAt = body + bodyHeaderBytes;
    const rotateCount = table.rotateCount(slot);
    const turnAt = body + table.bodyBytes(slot);
    const outAt = start + questionEnd;
    if (truncation.kind === "answers") {
      message[start + 2] = (message[start + 2] as number) | truncatedBit;
      setCount(message, start + 6, truncation.count);
      for (let i = 8; i < headerBytes; i++) message[start + i] = 0;
      truncation.writeAnswers(arena, recordsAt, turnAt, rotateCount, random, message, outAt);
    } else if (rotateCount > 1) {
      if (truncation.kind === "additionals") setCount(message, start + 10, truncation.count);
      writeRotated(
        arena,
        recordsAt,
        truncation.bytes,
        turnAt,
        table.turnBytes(slot),
        rotateCount,
        random % rotateCount,
        message,
        outAt,
        questionEnd,
      );
    } else {
      copy(arena, recordsAt, truncation.bytes, message, outAt);
    }
    return questionEnd + truncation.bytes + this.#writeOpt(message, start, outAt + truncation.bytes, client);
  }

  /** Replaces the last query found with an empty reply that tells the client to retry over TCP. Returns its length. */
  writeTruncated(message: Uint8Array, start: number, client: ClientView): number {
    const { questionEnd } = this.#view;
    const { arena } = this.#table;
    this.#writeFlags(message, start, arena, this.#table.bodyAt(this.#foundSlot));
    message[start + 2] = (message[start + 2] as number) | truncatedBit;
    for (let i = 6; i < headerBytes; i++) message[start + i] = 0;
    return questionEnd + this.#writeOpt(message, start, start + questionEnd, client);
  }

  #scopedSlot(message: Uint8Array, from: number, end: number, scope: number): number {
    if (message[end - 2] !== 0 || message[end - 1] !== 1) return -1;
    if (scope === 0) return this.#table.slotOf(message, from, end - from, this.#view.hash);
    writeScope(message, end, scope);
    const slot = this.#table.slotOf(message, from, end - from, hashQuestion(message, from, end));
    writeScope(message, end, 0);
    return slot;
  }

  /** Keeps RD and CD from the query. */
  #writeFlags(message: Uint8Array, start: number, arena: Uint8Array, body: number): void {
    message[start + 2] = (arena[body] as number) | ((message[start + 2] as number) & 0x01);
    message[start + 3] = (arena[body + 1] as number) | ((message[start + 3] as number) & 0x10);
  }

  #takeCookie(message: Uint8Array, client: ClientView): boolean {
    const { cookieAt, cookieBytes: shownBytes } = this.#view;
    const kept = Math.min(shownBytes, cookieBytes);
    for (let i = 0; i < kept; i++) this.#shown[i] = message[cookieAt + i] as number;
    return this.#cookies?.isValid(this.#shown, 0, shownBytes, client) === true;
  }

  #optBytes(): number {
    const { edns, cookieBytes: shownBytes } = this.#view;
    if (!edns) return 0;
    const bytes = optBytes + this.#notice.length;
    return shownBytes > 0 && this.#cookies ? bytes + 4 + cookieBytes : bytes;
  }

  /** Adds and counts an OPT record if the query had one. Returns its length. */
  #writeOpt(message: Uint8Array, start: number, at: number, client: ClientView): number {
    const length = this.#optBytes();
    if (length === 0) return 0;
    const count = (((message[start + 10] as number) << 8) | (message[start + 11] as number)) + 1;
    message[start + 10] = count >> 8;
    message[start + 11] = count;
    const { udpBytesMax } = this.#table.bounds;
    message[at] = 0;
    message[at + 1] = 0;
    message[at + 2] = typeNumbers.OPT;
    message[at + 3] = udpBytesMax >> 8;
    message[at + 4] = udpBytesMax;
    message[at + 5] = 0;
    message[at + 6] = 0;
    message[at + 7] = this.#view.dnssecOk ? 0x80 : 0;
    message[at + 8] = 0;
    message[at + 9] = (length - optBytes) >> 8;
    message[at + 10] = length - optBytes;
    if (length === optBytes) return length;
    copy(this.#notice, 0, this.#notice.length, message, at + length - this.#notice.length);
    if (length === optBytes + this.#notice.length) return length;
    message[at + 11] = 0;
    message[at + 12] = cookieOption;
    message[at + 13] = 0;
    message[at + 14] = cookieBytes;
    this.#cookies?.write(this.#shown, 0, this.#cookieValid, client, message, at + 15);
    return length;
  }
}

function setCount(message: Uint8Array, at: number, count: number): void {
  message[at] = count >> 8;
  message[at + 1] = count;
}
