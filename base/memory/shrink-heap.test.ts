import { setImmediate as nextTurn } from "node:timers/promises";
import { cachedDataVersionTag } from "node:v8";
import { expect, test } from "vitest";
import { shrinkHeap } from "./index.ts";

test("shrinkHeap() collects garbage, and leaves compiled code valid", async () => {
  const tag = cachedDataVersionTag();
  const garbage = new WeakRef({});
  // A weak reference keeps its target for the current turn.
  await nextTurn();
  shrinkHeap();
  expect(garbage.deref()).toBeUndefined();
  expect(cachedDataVersionTag()).toBe(tag);
});
