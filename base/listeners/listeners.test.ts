import { expect, test } from "vitest";
import { Listeners } from "./listeners.ts";

test("notify() calls the listeners in order, except one that was removed meanwhile", () => {
  const listeners = new Listeners<[string]>();
  const calls: string[] = [];
  listeners.add((word) => {
    calls.push(`first ${word}`);
    unsubscribe();
  });
  const unsubscribe = listeners.add((word) => calls.push(`second ${word}`));
  listeners.add((word) => calls.push(`third ${word}`));
  listeners.notify("a");
  expect(calls).toEqual(["first a", "third a"]);
  expect(listeners.size).toBe(2);
});
