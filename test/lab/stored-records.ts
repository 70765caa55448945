/** Gives a stopped server's embedded store a record that this release reads but never writes. */
import { join } from "node:path";
import { openStore, parseRecord, putRecord } from "../../store/index.ts";
import type { Host } from "./host.ts";

/** `change` returns the new record, or undefined to delete it. */
export async function changeRecord(
  { dataDir }: Host,
  key: string,
  change: (record: object) => object | undefined,
): Promise<void> {
  const store = await openStore(`sqlite:${join(dataDir, "store.sqlite")}`);
  try {
    const item = (await store.range(key)).items.find((each) => each.key === key);
    if (!item) throw new Error(`the store has no key ${key}`);
    const record = change(parseRecord<object>(item));
    await store.txn({ success: [record ? putRecord(key, record) : { op: "delete", key }] });
  } finally {
    await store.close();
  }
}
