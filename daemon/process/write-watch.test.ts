import { expect, test, vi } from "vitest";
import { FabricError } from "../../base/errors/index.ts";
import { MemoryStore, type Store } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { resourceLimits } from "./limits.ts";
import { WriteWatch } from "./write-watch.ts";

/** Sends one write to a store whose next writes fail with these codes. */
async function afterFailures(...codes: ("STORE_AMBIGUOUS" | "STORE_UNAVAILABLE" | "STORE_CLOSED")[]) {
  const clock = new ManualClock();
  const store: Store = new MemoryStore({ clock });
  const txn = vi.spyOn(store, "txn");
  for (const code of codes) txn.mockRejectedValueOnce(new FabricError(code, code));
  const log = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() };
  const watch = new WriteWatch(store, { name: "store", clock, log });
  await expect(watch.store.txn({ success: [] })).rejects.toMatchObject({ code: codes[0] });
  await clock.advance(0);
  const loseWrite = async () => {
    txn.mockRejectedValueOnce(new FabricError("STORE_AMBIGUOUS", "lost"));
    await watch.store.txn({ success: [] }).catch(() => undefined);
    await clock.advance(0);
  };
  return { clock, log, loseWrite, summaries: () => watch.components().map(({ summary }) => summary) };
}

test("one write with an unknown outcome is no outage if the trial succeeds", async () => {
  const { log, summaries } = await afterFailures("STORE_AMBIGUOUS");
  expect(summaries()).toEqual([]);
  expect([log.error.mock.calls, log.info.mock.calls]).toEqual([[], []]);
});

test("unknown outcomes are reported while they keep happening, but not those of one incident", async () => {
  const { clock, loseWrite, summaries } = await afterFailures("STORE_AMBIGUOUS");
  for (let count = 0; count < 10; count++) await loseWrite();
  for (let count = 1; count < resourceLimits.uncertainIncidentsMin; count++) {
    expect(summaries()).toEqual([]);
    await clock.advance(10_000);
    await loseWrite();
  }
  expect(summaries()).toEqual([expect.stringContaining("keep ending with an unknown outcome")]);
  await clock.advance(resourceLimits.uncertainCalmMs);
  await loseWrite();
  expect(summaries()).toEqual([]);
});

test.each([
  [["STORE_UNAVAILABLE"]],
  [["STORE_AMBIGUOUS", "STORE_AMBIGUOUS"]],
  [["STORE_AMBIGUOUS", "STORE_CLOSED"]],
] as const)("the first of the failures %j is reported until a trial succeeds", async (codes) => {
  const { clock, log, summaries } = await afterFailures(...codes);
  expect(summaries()).toEqual([`${codes[0]}; see the log`]);
  await clock.advance(resourceLimits.resourceCheckMs);
  expect(summaries()).toEqual([]);
  expect([log.error.mock.calls.length, log.info.mock.calls.length]).toEqual([1, 1]);
});
