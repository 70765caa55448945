/** Compares the keys of two sides. Pure. */
import type { KvRecord } from "../../../registry/index.ts";
import { type Difference, noDifference, note } from "../messages.ts";

export interface KeyChanges<Current> {
  readonly difference: Difference;
  readonly puts: readonly (readonly [desired: KvRecord, current: Current | undefined])[];
  readonly deletes: readonly Current[];
}

/** @param isEqual compares further fields than the value, the flags and the holder */
export function compareKeys<Current extends KvRecord>(
  desired: readonly KvRecord[],
  existing: readonly Current[],
  isEqual: (desired: KvRecord, current: Current) => boolean = () => true,
): KeyChanges<Current> {
  const left = new Map(existing.map((entry) => [entry.key, entry]));
  const difference = noDifference("key");
  const puts: [KvRecord, Current | undefined][] = [];
  for (const record of desired) {
    const current = left.get(record.key);
    left.delete(record.key);
    const isSame =
      current?.flags === record.flags &&
      current.session === record.session &&
      Buffer.compare(current.value, record.value) === 0 &&
      isEqual(record, current);
    if (note(difference, record.key, current !== undefined, isSame)) puts.push([record, current]);
  }
  return { difference: { ...difference, delete: [...left.keys()] }, puts, deletes: [...left.values()] };
}
