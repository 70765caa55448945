import { expect, onTestFinished, test } from "vitest";
import { Recovery } from "../../ipam/index.ts";
import { MemoryStore } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { restoredLately } from "./restored-lately.ts";

test("restoredLately() is true until ten minutes after each recovery that begins while the server runs", async () => {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  const teardown = { add: (_name: string, stop: () => void) => onTestFinished(stop) } as never;
  const isRestored = await restoredLately(store, { clock, teardown });
  const after = (ms: number) => clock.advance(ms).then(isRestored);
  const recovery = new Recovery(store, clock);
  for (let round = 0; round < 2; round++) {
    expect(await after(0)).toBe(false);
    await recovery.begin();
    expect(await after(3_600_000)).toBe(true);
    await recovery.cancel();
    await after(0);
    expect([await after(599_000), await after(2000)]).toEqual([true, false]);
  }
});
