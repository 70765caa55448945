/**
 * The text of a list, encoded part by part as fast as clients read it, one part per step (turns.ts). The items are
 * immutable entries of one revision, so a body is consistent however long it takes to send.
 *
 * Cost: a body holds its items and its first part. A slow client holds one more part.
 */
import type { ByteStream } from "../http/request.ts";
import type { BurstCache } from "./burst-cache.ts";
import { fanoutLimits } from "./limits.ts";
import { turn } from "./turns.ts";

export interface ListFormat<Item> {
  readonly open: string;
  /** Must depend on the item alone and must not throw: it may run after the head of the response is sent. */
  readonly item: (item: Item) => string;
  readonly separator: string;
  readonly close: string;
}

export interface ListPart {
  readonly bytes: Uint8Array;
  /** Position of the first item after this part. */
  readonly end: number;
}

/** Estimated memory per item that a body holds beyond the registry's own entries. */
const itemBytes = 128;

/** Returns a plain text if the list fits into one part. */
export function listBody<Item>(items: readonly Item[], format: ListFormat<Item>): string | ListBody {
  const first = encode(items, format, 0);
  if (first.end === items.length) return first.text;
  return new ListBody(items.length, partOf(first), (start) => partOf(encode(items, format, start)));
}

/** Any number of clients can read one body, each from its start. */
export class ListBody implements ByteStream {
  static #created = 0;
  readonly #id = ListBody.#created++;
  readonly #count: number;
  readonly #first: ListPart;
  readonly #encode: (start: number) => ListPart;
  #cache: BurstCache<ListPart> | undefined;

  constructor(count: number, first: ListPart, encodeFrom: (start: number) => ListPart) {
    this.#count = count;
    this.#first = first;
    this.#encode = encodeFrom;
  }

  get retainedBytes(): number {
    return this.#first.bytes.length + this.#count * itemBytes;
  }

  /** From now on, readers leave the parts that they encode in the cache for each other. */
  shareThrough(cache: BurstCache<ListPart>): void {
    this.#cache = cache;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array> {
    for (let start = 0; start < this.#count;) {
      await turn(this);
      const { bytes, end } = start === 0 ? this.#first : this.#part(start);
      start = end;
      yield bytes;
    }
  }

  #part(start: number): ListPart {
    const key = `${this.#id}:${start}`;
    const known = this.#cache?.get(key);
    if (known) return known;
    const part = this.#encode(start);
    this.#cache?.set(key, part, part.bytes.length);
    return part;
  }
}

function encode<Item>(items: readonly Item[], format: ListFormat<Item>, start: number) {
  let text = start === 0 ? format.open : "";
  let end = start;
  for (; end < items.length && text.length < fanoutLimits.partBytes; end++)
    text += (end === 0 ? "" : format.separator) + format.item(items[end] as Item);
  return { text: end === items.length ? text + format.close : text, end };
}

function partOf({ text, end }: ReturnType<typeof encode>): ListPart {
  return { bytes: Buffer.from(text), end };
}
