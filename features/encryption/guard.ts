/** Records that a tenant has had a machine, so that the nodes stay on WireGuard when it leaves. Loaded with the first tenant. */
import { parseJson } from "../../base/text/index.ts";
import { encryptionKey, encryptionOf, hasGuard, type RegistryReads } from "../../registry/index.ts";
import { putRecord, readKeys, type Store } from "../../store/index.ts";

/** A concurrent change of the setting wins. @throws STORE_UNAVAILABLE */
export async function keepGuard(store: Store, registry: Pick<RegistryReads, "nodes">): Promise<void> {
  if (!registry.nodes().some(({ fabric }) => fabric?.tenant !== undefined)) return;
  const [item] = await readKeys(store, [encryptionKey]);
  const record = item && (parseJson(item.value) ?? null);
  if (encryptionOf(record, true) !== "on" || hasGuard(record)) return;
  await store.txn({
    compare: [{ key: encryptionKey, modRevision: item?.modRevision ?? 0 }],
    success: [putRecord(encryptionKey, { setting: "on", isGuarded: true })],
  });
}
