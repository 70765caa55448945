import { expect, onTestFinished, test, vi } from "vitest";
import { FabricError } from "../../base/errors/index.ts";
import { Recovery } from "../../ipam/index.ts";
import { MemoryStore, type Store } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { recoveryBackend, watchRecovery } from "./recovery.ts";

test("watchRecovery() notices the start and the end of a recovery although its first read fails", async () => {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  const txn = vi.fn<Store["txn"]>((request) => store.txn(request));
  const flaky = { txn, range: store.range.bind(store), watch: store.watch.bind(store) } as unknown as Store;
  const endSessions = vi.fn();
  const watch = await watchRecovery(flaky, clock, { endSessions });
  onTestFinished(() => watch.close());
  const recovery = new Recovery(store, clock);
  const afterOneFailure = async (change: () => Promise<void>) => {
    txn.mockRejectedValueOnce(new FabricError("STORE_UNAVAILABLE", "read: no leader"));
    await change();
    await clock.advance(5000);
    return watch.component()?.state;
  };
  expect(await afterOneFailure(() => recovery.begin())).toBe("degraded");
  expect(endSessions).toHaveBeenCalled();
  expect(await afterOneFailure(() => recovery.cancel())).toBeUndefined();
});

test("recoveryBackend() gives the nodes 30 s from the start of the server or of the recovery, whichever is later", async () => {
  const clock = new ManualClock();
  const recovery = new Recovery(new MemoryStore({ clock }), clock);
  await recovery.begin();
  await clock.advance(600_000);
  const backend = recoveryBackend(
    async () => recovery,
    { upsertNode: vi.fn(), setLive: vi.fn() },
    new MemoryStore({ clock }),
    clock,
  );
  const waitAfter = async (ms: number) => {
    await clock.advance(ms);
    return (await backend.status()).waitMs;
  };
  expect(await waitAfter(8000)).toBe(22_000);
  expect(await waitAfter(22_000)).toBeUndefined();
  await recovery.cancel();
  await recovery.begin();
  expect(await waitAfter(1000)).toBe(29_000);
});
