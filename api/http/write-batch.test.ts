import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { batchWritesMax, WriteBatch } from "./write-batch.ts";

function addWrites(count: number): number[] {
  const batch = new WriteBatch();
  const written: number[] = [];
  for (let at = 0; at < count; at++) batch.add(() => written.push(at));
  return written;
}

test("the answers of a turn are written at its end, in order", async () => {
  const written = addWrites(3);
  expect(written).toEqual([]);
  await setImmediate();
  expect(written).toEqual([0, 1, 2]);
});

test("a full batch is written at once, and each answer only once", async () => {
  const written = addWrites(batchWritesMax + 1);
  expect(written).toHaveLength(batchWritesMax);
  await setImmediate();
  expect(written).toEqual(Array.from({ length: batchWritesMax + 1 }, (_, at) => at));
});
