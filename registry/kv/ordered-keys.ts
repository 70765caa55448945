/**
 * A sorted set of strings for prefix and range reads. Keys are stored in chunks of at most 512, so that an insertion
 * moves one chunk instead of the whole set: adding to 100,000 keys costs two binary searches and one short move. The
 * order is that of JavaScript strings (UTF-16 code units), in which all keys with a prefix are adjacent.
 */
import { lowerBound, partitionPoint } from "../../base/search/index.ts";

const chunkMax = 512;

export class OrderedKeys {
  /** Invariant: no chunk is empty, and the last key of each chunk is below the first key of the next one. */
  readonly #chunks: string[][] = [];
  #size = 0;

  get size(): number {
    return this.#size;
  }

  /** Returns false if the key already exists. */
  add(key: string): boolean {
    const at = Math.min(this.#chunkFor(key), this.#chunks.length - 1);
    const chunk = this.#chunks[at];
    if (!chunk) {
      this.#chunks.push([key]);
      this.#size = 1;
      return true;
    }
    const position = lowerBound(chunk, key);
    if (chunk[position] === key) return false;
    chunk.splice(position, 0, key);
    this.#size++;
    if (chunk.length > chunkMax)
      this.#chunks.splice(at + 1, 0, chunk.splice(splitAt(position, chunk.length)));
    return true;
  }

  delete(key: string): boolean {
    const at = this.#chunkFor(key);
    const chunk = this.#chunks[at];
    if (!chunk) return false;
    const position = lowerBound(chunk, key);
    if (chunk[position] !== key) return false;
    chunk.splice(position, 1);
    this.#size--;
    if (chunk.length === 0) this.#chunks.splice(at, 1);
    return true;
  }

  /** Returns the smallest key ≥ `from`. */
  first(from: string): string | undefined {
    const chunk = this.#chunks[this.#chunkFor(from)];
    return chunk?.[lowerBound(chunk, from)];
  }

  /** Yields the keys that begin with `prefix`, in order. The set must not change during the iteration. */
  *withPrefix(prefix: string): Generator<string> {
    let at = this.#chunkFor(prefix);
    let chunk = this.#chunks[at];
    let position = chunk ? lowerBound(chunk, prefix) : 0;
    while (chunk) {
      for (; position < chunk.length; position++) {
        const key = chunk[position] as string;
        if (!key.startsWith(prefix)) return;
        yield key;
      }
      chunk = this.#chunks[++at];
      position = 0;
    }
  }

  /** Index of the first chunk whose last key is ≥ `key`; the number of chunks if there is none. */
  #chunkFor(key: string): number {
    return partitionPoint(this.#chunks, (chunk) => (chunk.at(-1) as string) < key);
  }
}

/** Returns the smallest string above every string that begins with `prefix`; undefined if there is none. */
export function prefixEnd(prefix: string): string | undefined {
  for (let i = prefix.length - 1; i >= 0; i--) {
    const unit = prefix.charCodeAt(i);
    if (unit < 0xffff) return prefix.slice(0, i) + String.fromCharCode(unit + 1);
  }
  return undefined;
}

/** Sorted insertions, as in a first load, leave full chunks behind; others leave halves. */
function splitAt(position: number, length: number): number {
  return position === length - 1 ? length - 1 : length >>> 1;
}
