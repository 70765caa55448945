/**
 * Reads ranges of any size in pages, so that a caller can stop early, and no revision is needed for long. An engine
 * divides a page further if it has too many bytes for one reply.
 *
 * Pages may have different revisions. A key that exists during the whole read is returned exactly once, in key order.
 * A watch that continues after the revision of the first page misses no change, because later pages can only be newer.
 *
 * Cost: for each page, etcd counts all remaining keys of the range. Pages of small items are therefore long.
 */
import { itemBytes } from "./core/limits.ts";
import type { RangeOptions, RangeResult, Store, StoreItem } from "./store.ts";

const pageItemsMin = 1000;
const pageItemsMax = 100_000;
const pageBytes = 16 * 1024 * 1024;

/** `limit` is the size of a page. By default, each page is sized by the items of the previous one. */
type PageOptions = Pick<RangeOptions, "limit" | "keysOnly">;

export interface PagedRead {
  readonly items: readonly StoreItem[];
  /** Revisions of the first and the last page. */
  readonly first: number;
  readonly last: number;
}

/** Yields at least one page, and reads each only when the caller asks for it. @throws errors of `Store.range` */
export async function* pages(
  store: Store,
  prefix: string,
  options?: PageOptions,
): AsyncGenerator<RangeResult> {
  for (let next: RangeOptions = { limit: pageItemsMin, ...options }; ;) {
    const page = await store.range(prefix, next);
    yield page;
    const last = page.items.at(-1);
    if (!page.more || !last) return;
    next = { limit: nextLimit(page.items), ...options, from: `${last.key}\0` };
  }
}

function nextLimit(items: readonly StoreItem[]): number {
  const meanBytes = items.reduce((sum, { key, value }) => sum + itemBytes(key, value), 0) / items.length;
  return Math.max(pageItemsMin, Math.min(pageItemsMax, Math.floor(pageBytes / meanBytes)));
}

/** Returns the items of all pages, prefix after prefix. @throws errors of `Store.range` */
export async function readAll(
  store: Store,
  prefixes: readonly string[],
  options?: PageOptions,
): Promise<PagedRead> {
  const items: StoreItem[] = [];
  const revisions: number[] = [];
  for (const prefix of prefixes)
    for await (const page of pages(store, prefix, options)) {
      for (const item of page.items) items.push(item);
      revisions.push(page.revision);
    }
  return { items, first: revisions[0] ?? 0, last: revisions.at(-1) ?? 0 };
}
