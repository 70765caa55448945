import * as fc from "fast-check";
import { expect, test } from "vitest";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { OperationQueue } from "./operation-queue.ts";

const withCode = (code: string) => expect.objectContaining({ code });

test("a task that fails lets the next one run", async () => {
  const operations = new OperationQueue(new ManualClock(), { operationsMax: 10, deadlineMs: 1000 });
  const failing = operations.run("a", "first", () => Promise.reject(new Error("no")));
  const next = operations.run("a", "second", async () => "yes");
  await expect(failing).rejects.toThrow("no");
  expect(await next).toBe("yes");
});

test("tasks of one key run in order, one after the other; tasks of different keys run in parallel", async () => {
  await fc.assert(
    fc.property(fc.array(fc.constantFrom("a", "b", "c"), { maxLength: 20 }), async (keys) => {
      const operations = new OperationQueue(new ManualClock(), { operationsMax: 100, deadlineMs: 1000 });
      const running = new Set<string>();
      const order: string[] = [];
      await Promise.all(
        keys.map((key, i) =>
          operations.run(key, "test", async () => {
            expect(running.has(key)).toBe(false);
            running.add(key);
            await Promise.resolve();
            order.push(`${key}${i}`);
            running.delete(key);
          }),
        ),
      );
      for (const key of ["a", "b", "c"]) {
        const expected = keys.flatMap((each, i) => (each === key ? [`${key}${i}`] : []));
        expect(order.filter((each) => each.startsWith(key))).toEqual(expected);
      }
    }),
  );
});

test("more than operationsMax tasks are refused at once", async () => {
  const operations = new OperationQueue(new ManualClock(), { operationsMax: 1, deadlineMs: 1000 });
  const first = operations.run("a", "first", async () => 1);
  await expect(operations.run("b", "second", async () => 2)).rejects.toThrow(withCode("ENDPOINT_BUSY"));
  expect(await first).toBe(1);
  await operations.idle();
  expect(await operations.run("b", "third", async () => 3)).toBe(3);
});

test("a task that has not started before its deadline never starts", async () => {
  const clock = new ManualClock();
  const operations = new OperationQueue(clock, { operationsMax: 10, deadlineMs: 1000 });
  let finish: () => void = () => undefined;
  let begun = false;
  const first = operations.run("a", "first", () => new Promise<void>((resolve) => (finish = resolve)));
  const second = operations.run("a", "second", async () => {
    begun = true;
  });
  const refused = Promise.all([
    expect(first).rejects.toThrow(withCode("ENDPOINT_DEADLINE")),
    expect(second).rejects.toThrow(withCode("ENDPOINT_DEADLINE")),
  ]);
  await clock.advance(1000);
  await refused;
  finish();
  await operations.idle();
  expect(begun).toBe(false);
});
