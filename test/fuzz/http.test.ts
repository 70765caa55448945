/** A short run of the HTTP fuzzer; `npm run fuzz -- http` is the long one. */
import { expect, test } from "vitest";
import { fuzz } from "./fuzz.ts";

test("no broken request makes a process fail, hang, crash or leak", {
  timeout: 300_000,
}, async () => {
  const { failures, done, counts: statuses, grownKiB } = await fuzz("http", { count: 3000, seed: 1 });
  expect(failures).toEqual([]);
  expect(done).toBe(3000);
  // The run covered both valid and invalid requests.
  expect(statuses["200"]).toBeGreaterThan(100);
  expect(statuses["400"]).toBeGreaterThan(100);
  expect(grownKiB / 1024).toBeLessThan(100);
});
