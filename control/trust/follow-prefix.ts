/**
 * Follows the entries below a prefix of the store: the current ones, then every change, through lost connections and
 * compacted history.
 */
import type { Clock } from "../../base/clock/index.ts";
import type { Store, StoreItem } from "../../store/index.ts";

const retryMs = 500;

/** Resolves when all current entries were passed on. Deletions are not reported. @throws STORE_UNAVAILABLE */
export async function followPrefix(
  store: Store,
  clock: Clock,
  prefix: string,
  signal: AbortSignal,
  take: (item: StoreItem) => void,
): Promise<void> {
  const load = async () => {
    const { revision, items } = await store.range(prefix);
    for (const item of items) take(item);
    return revision;
  };
  void follow(await load());

  async function follow(from: number): Promise<void> {
    let revision = from;
    while (!signal.aborted) {
      try {
        for await (const batch of store.watch(prefix, revision + 1, signal)) {
          for (const event of batch.events) if (event.kind === "put") take(event.item);
          revision = batch.revision;
        }
      } catch {
        revision = await load().catch(() => revision);
      }
      if (!signal.aborted) await clock.sleep(retryMs, signal).catch(() => undefined);
    }
  }
}
