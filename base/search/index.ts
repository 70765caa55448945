/** Binary search in sorted arrays. */

/** Returns the index of the first item from `start` on that `isBefore` rejects, or the length if there is none. */
export function partitionPoint<T>(items: readonly T[], isBefore: (item: T) => boolean, start = 0): number {
  let low = start;
  let high = items.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isBefore(items[middle] as T)) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Returns the index of the first key ≥ `key`. Every read and write of a key runs this, so it calls no predicate. */
export function lowerBound(keys: readonly string[], key: string): number {
  let low = 0;
  let high = keys.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((keys[middle] as string) < key) low = middle + 1;
    else high = middle;
  }
  return low;
}
