import { expect, onTestFinished, test, vi } from "vitest";
import { collectDefects } from "../../test/fakes/defects.ts";
import { detach, forEachEvent, guarded, reportDefect } from "./index.ts";

const error = new TypeError("broken");
const fail = () => {
  throw error;
};

test("guarded() passes the arguments on, and ends the request after a defect", () => {
  const defects = collectDefects();
  const calls: string[] = [];
  const read = (text: string) => (text === "bad" ? fail() : void calls.push(`read ${text}`));
  const listener = guarded("read a request", read, (text) => calls.push(`close ${text}`));
  listener("bad");
  listener("good");
  expect(calls).toEqual(["close bad", "read good"]);
  expect(defects).toEqual([{ action: "read a request", error, isUnfinished: false }]);
});

test("work counts as unfinished if nothing ends it, or if that fails too", async () => {
  const defects = collectDefects();
  guarded("a", fail)();
  guarded("b", fail, fail)();
  detach("c", Promise.reject(error));
  detach("d", Promise.reject(error), () => undefined);
  detach("e", Promise.resolve());
  await Promise.resolve();
  expect(defects.map(({ action, isUnfinished }) => `${action} ${isUnfinished}`)).toEqual([
    "a true",
    "b false",
    "b true",
    "c true",
    "d false",
  ]);
});

test("without a reporter, a defect stays an uncaught error", () => {
  const nextTick = vi.spyOn(process, "nextTick").mockImplementationOnce(() => undefined);
  onTestFinished(() => nextTick.mockRestore());
  reportDefect("work", error);
  expect(nextTick.mock.calls[0]?.[0]).toThrow(error);
});

test("forEachEvent() goes on after a defect", async () => {
  const defects = collectDefects();
  const handled: number[] = [];
  async function* events() {
    yield* [1, 2];
  }
  forEachEvent("follow", events(), async (event) => (event === 1 ? fail() : handled.push(event)));
  await expect.poll(() => handled).toEqual([2]);
  expect(defects).toEqual([{ action: "follow", error, isUnfinished: false }]);
});
