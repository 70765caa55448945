import { expect, test } from "vitest";
import { collectDefects } from "../../test/fakes/defects.ts";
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

test("a defect in one listener reaches neither the others nor the caller", () => {
  const defects = collectDefects();
  const listeners = new Listeners<[string]>();
  const calls: string[] = [];
  listeners.add((text) => JSON.parse(text));
  listeners.add((text) => calls.push(text));
  listeners.notify("{");
  expect(calls).toEqual(["{"]);
  expect(defects).toMatchObject([{ isUnfinished: true }]);
});
