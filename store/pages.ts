/**
 * Reads ranges of any size in pages, so that a caller can stop early, and no revision is needed for long. An engine
 * divides a page further if it has too many bytes for one reply.
 *
 * Pages may have different revisions. A key that exists during the whole read is returned exactly once, in key order.
 * A watch that continues after the revision of the first page misses no change, because later pages can only be newer.
 */
import type { RangeOptions, RangeResult, Store, StoreItem } from "./store.ts";

const pageItems = 1000;

/** `limit` is the size of a page. */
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
  for (let next: RangeOptions = { limit: pageItems, ...options }; ; ) {
    const page = await store.range(prefix, next);
    yield page;
    const last = page.items.at(-1);
    if (!page.more || !last) return;
    next = { ...next, from: `${last.key}\0` };
  }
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
      items.push(...page.items);
      revisions.push(page.revision);
    }
  return { items, first: revisions[0] ?? 0, last: revisions.at(-1) ?? 0 };
}
