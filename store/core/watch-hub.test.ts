/** The contract suites of the stores test the watches. This file covers what a store's user cannot observe. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import { shrinkHeap } from "../../base/memory/index.ts";
import { defaultStoreLimits } from "./limits.ts";
import { WatchHub } from "./watch-hub.ts";

test("an event beyond the limit leaves the memory at once", async () => {
  const hub = new WatchHub({ ...defaultStoreLimits, historyEventsMax: 3 }, 0, true);
  const published = [1, 2, 3, 4].map((revision) => {
    const event = { kind: "delete", key: "a", modRevision: revision } as const;
    hub.publish({ revision, events: [event] });
    return new WeakRef(event);
  });
  await nextTurn();
  shrinkHeap();
  expect(published.map((each) => each.deref() !== undefined)).toEqual([false, true, true, true]);
  expect(hub.reached).toBe(4);
});
