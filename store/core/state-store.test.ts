import { expect, test } from "vitest";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { MemoryStore } from "../memory/memory-store.ts";

/** Time can pass without any timer running, as in a busy process. */
class BusyClock extends ManualClock {
  busyMs = 0;

  override monotonicMs(): number {
    return super.monotonicMs() + (this.busyMs ?? 0);
  }
}

test("a large change ends no lease whose keep-alive it has delayed, and an abandoned lease ends afterwards", async () => {
  const clock = new BusyClock();
  const store = new MemoryStore({ clock });
  const value = Buffer.of(1);
  const kept = await store.grantLease(10_000);
  const abandoned = await store.grantLease(10_000);
  await store.txn({
    success: [kept, abandoned].map(({ id }) => ({ op: "put", key: `live/${id}`, value, lease: id })),
  });
  const live = async () => (await store.range("live/")).items.map(({ lease }) => lease);

  const items = Array.from({ length: 10_000 }, (_, at) => ({ key: `jobs/${at}`, value }));
  await store.replace({ items, replaces: () => false });
  clock.busyMs = 60_000;
  await clock.advance(9000);
  expect(await live()).toHaveLength(2);
  await store.keepAlive(kept.id);
  await clock.advance(2000);
  expect(await live()).toEqual([kept.id]);
  await store.close();
});
