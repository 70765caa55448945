import * as fc from "fast-check";
import { expect, test } from "vitest";
import { KeyedQueue } from "./keyed-queue.ts";

/** A task that ends when `end` is called. */
function pendingTask() {
  const { promise, resolve } = Promise.withResolvers<void>();
  return { task: () => promise, end: resolve };
}

test("the second task of a key waits for the first; another key does not", async () => {
  const queue = new KeyedQueue();
  const order: string[] = [];
  const note = (name: string) => async () => void order.push(name);
  const first = pendingTask();
  const all = [queue.run("a", first.task), queue.run("a", note("second")), queue.run("b", note("other"))];
  await all[2];
  expect(order).toEqual(["other"]);
  first.end();
  await Promise.all(all);
  expect(order).toEqual(["other", "second"]);
});

test("tasks of one key run in order, one after the other, whether they fail or not", async () => {
  const task = fc.record({ key: fc.constantFrom("a", "b", "c"), turns: fc.nat(3), fails: fc.boolean() });
  await fc.assert(
    fc.property(fc.array(task, { maxLength: 20 }), async (tasks) => {
      const queue = new KeyedQueue();
      const running = new Set<string>();
      const ended: number[] = [];
      const results = tasks.map(({ key, turns, fails }, at) =>
        queue.run(key, async () => {
          expect(running.has(key)).toBe(false);
          running.add(key);
          for (let turn = 0; turn < turns; turn++) await Promise.resolve();
          running.delete(key);
          ended.push(at);
          if (fails) throw new Error(`no ${at}`);
          return at;
        }),
      );
      const settled = await Promise.allSettled(results);
      expect(settled.map(({ status }) => status === "rejected")).toEqual(tasks.map(({ fails }) => fails));
      for (const key of ["a", "b", "c"]) {
        const own = ended.filter((at) => tasks[at]?.key === key);
        expect(own).toEqual(own.toSorted((a, b) => a - b));
      }
    }),
  );
});

test("a task without a predecessor starts at once, and a task that it queues waits for its end", async () => {
  const queue = new KeyedQueue();
  const order: string[] = [];
  let inner: Promise<void> | undefined;
  const outer = queue.run("a", async () => {
    inner = queue.run("a", async () => void order.push("inner"));
    await Promise.resolve();
    order.push("outer");
  });
  expect(inner).toBeDefined();
  await Promise.all([outer, inner]);
  expect(order).toEqual(["outer", "inner"]);
});

test("above the maximum, tasks fail until another one has ended, also one that threw synchronously", async () => {
  const full = (what: string, max: number) => new Error(`${what}: ${max} are queued`);
  const queue = new KeyedQueue({ tasksMax: 1, full });
  const first = pendingTask();
  const running = queue.run("a", first.task);
  await expect(queue.run("b", pendingTask().task)).rejects.toThrow("b: 1 are queued");
  await expect(queue.run("b", pendingTask().task, "write b")).rejects.toThrow("write b: 1 are queued");
  first.end();
  await running;
  const thrown = queue.run("a", () => {
    throw new Error("at once");
  });
  await expect(thrown).rejects.toThrow("at once");
  expect(await queue.run("a", async () => "runs")).toBe("runs");
});

test("idle() also waits for a task that a caller queues after the result of another one", async () => {
  const queue = new KeyedQueue();
  await queue.idle();
  const first = pendingTask();
  const second = pendingTask();
  let isIdle = false;
  const caller = async () => {
    await queue.run("a", first.task);
    for (let turn = 0; turn < 10; turn++) await Promise.resolve();
    await queue.run("b", second.task);
  };
  void caller();
  const idle = queue.idle().then(() => {
    isIdle = true;
  });
  first.end();
  for (let turn = 0; turn < 3; turn++) await new Promise((resolve) => setImmediate(resolve));
  expect(isIdle).toBe(false);
  second.end();
  await idle;
});
