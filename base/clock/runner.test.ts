import { expect, test, vi } from "vitest";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { failingWork } from "./attempts.ts";
import { dueWork, slowPassMs } from "./due-work.ts";
import { Runner, type RunnerOptions } from "./runner.ts";

const broken = new Error("broken");

/** Each pass lasts until the test ends it. */
function setUp(options: Partial<RunnerOptions> = {}) {
  const clock = new ManualClock();
  const passes: (PromiseWithResolvers<void> & { atMs: number; isScheduled: boolean })[] = [];
  const onFailure = vi.fn();
  const pass = (isScheduled: boolean) => {
    const outcome = Promise.withResolvers<void>();
    passes.push({ ...outcome, atMs: clock.monotonicMs(), isScheduled });
    return outcome.promise;
  };
  const runner = new Runner({ action: "work", clock, pass, onFailure, ...options });
  /** Ends the current pass, and lets time go by. */
  const end = (error?: Error, thenMs = 0) => {
    if (error) passes.at(-1)?.reject(error);
    else passes.at(-1)?.resolve();
    return clock.advance(thenMs);
  };
  return { clock, runner, passes, onFailure, end, starts: () => passes.map(({ atMs }) => atMs) };
}

function whenDone(promise: Promise<void>) {
  const done = vi.fn();
  void promise.then(done);
  return done;
}

test("a request starts a pass at once, and requests during that pass share the next one", async () => {
  const { runner, passes, end } = setUp();
  runner.request();
  expect(passes).toHaveLength(1);
  runner.request();
  runner.request();
  expect(passes).toHaveLength(1);
  await end();
  expect(passes).toHaveLength(2);
  await end();
  expect(passes).toHaveLength(2);
  expect(runner.isRunning).toBe(false);
});

test("a runner without an interval sets no timer", async () => {
  const { runner, clock, end } = setUp({ retryMs: 100 });
  const setTimer = vi.spyOn(clock, "setTimer");
  runner.request();
  await end();
  expect(setTimer).not.toHaveBeenCalled();
});

test("a pass that requests another does not overlap with it", async () => {
  const events: string[] = [];
  const { runner } = setUp({
    async pass() {
      if (events.push("begin") === 1) runner.request();
      await Promise.resolve();
      events.push("end");
    },
  });
  runner.request();
  await runner.settled();
  expect(events).toEqual(["begin", "end", "begin", "end"]);
});

test("no request is lost, however soon after the end of a pass it arrives", async () => {
  for (let turns = 0; turns < 8; turns++) {
    const pass = vi.fn(async () => undefined);
    const { runner } = setUp({ pass });
    runner.request();
    for (let turn = 0; turn < turns; turn++) await Promise.resolve();
    runner.request();
    await runner.settled();
    expect(pass).toHaveBeenCalledTimes(2);
  }
});

test("the interval counts from the end of each pass, also of a requested or failed one", async () => {
  const { runner, clock, passes, starts, end } = setUp({ intervalMs: 100 });
  runner.start();
  await clock.advance(130);
  await end(undefined, 50);
  runner.request();
  await end(broken, 1000);
  expect(starts()).toEqual([100, 180, 280]);
  expect(passes.map(({ isScheduled }) => isScheduled)).toEqual([true, false, true]);
});

test("start() adds no pass while one is running or scheduled", async () => {
  const { runner, clock, starts, end } = setUp({ intervalMs: 100 });
  runner.start(0);
  await clock.advance(0);
  runner.start(0);
  await end();
  runner.start(0);
  await clock.advance(100);
  expect(starts()).toEqual([0, 100]);
});

test("the earliest of several delayed requests counts", async () => {
  const { runner, clock, starts, end } = setUp();
  for (const delayMs of [300, 100, 200]) runner.requestIn(delayMs);
  await clock.advance(100);
  await end(undefined, 1000);
  expect(starts()).toEqual([100]);
});

test("a delayed request survives the end of the current pass, and waits for a pass that lasts longer", async () => {
  const { runner, clock, passes, starts, end } = setUp({ intervalMs: 1000 });
  runner.request();
  runner.requestIn(50);
  await end(undefined, 50);
  runner.requestIn(50);
  await clock.advance(200);
  runner.request();
  await end();
  expect(starts()).toEqual([0, 50, 250]);
  expect(passes.at(-1)?.isScheduled).toBe(true);
});

test("the delay doubles with each failure up to its maximum, and a success resets it", async () => {
  const { runner, starts, onFailure, end } = setUp({ retryMs: 100, retryMaxMs: 300 });
  runner.request();
  for (const delayMs of [100, 200, 300, 300]) await end(broken, delayMs);
  await end(undefined, 100);
  runner.request();
  await end(broken, 100);
  expect(starts()).toEqual([0, 100, 300, 600, 900, 1000, 1100]);
  expect(onFailure.mock.calls).toEqual([1, 2, 3, 4, 1].map((failures) => [broken, failures]));
});

test("a pass that throws before its first await is retried too", async () => {
  const pass = vi.fn().mockImplementationOnce(() => {
    throw broken;
  });
  const { runner, clock, onFailure } = setUp({ pass, retryMs: 100 });
  runner.request();
  await clock.advance(1000);
  expect(pass).toHaveBeenCalledTimes(2);
  expect(onFailure).toHaveBeenCalledExactlyOnceWith(broken, 1);
});

test.each([
  [false, [0, 0, 40]],
  [true, [0, 100]],
])("with waitsForRetry %s, requests around a failure start passes at %j", async (waitsForRetry, expected) => {
  const { runner, clock, starts, end } = setUp({ retryMs: 100, waitsForRetry });
  runner.request();
  runner.request();
  await end(broken);
  await end(broken, 40);
  runner.request();
  await clock.advance(1000);
  expect(starts()).toEqual(expected);
});

test("a runner counts as failing from its second failure until a success or its close", async () => {
  const { runner, clock, end } = setUp({ intervalMs: 100 });
  runner.request();
  await end(new Error("first"), 100);
  expect(failingWork(clock)).toEqual([]);
  await end(broken, 100);
  expect(failingWork(clock)).toEqual([{ action: "work", error: broken }]);
  expect(failingWork(new ManualClock())).toEqual([]);
  await end(undefined, 100);
  expect(failingWork(clock)).toEqual([]);
  await end(broken, 100);
  await end(broken);
  expect(failingWork(clock)).toHaveLength(1);
  await runner.close();
  expect(failingWork(clock)).toEqual([]);
});

test("a runner with its own status tells only its user that it keeps failing", async () => {
  const { runner, clock, end } = setUp({ retryMs: 100, hasOwnStatus: true });
  runner.request();
  await end(broken, 100);
  await end(broken);
  expect(runner.failure).toEqual({ action: "work", error: broken });
  expect(failingWork(clock)).toEqual([]);
});

test("caughtUp() waits for the passes requested so far, and settled() for later ones too", async () => {
  const { runner, end } = setUp();
  runner.request();
  runner.request();
  const caughtUp = whenDone(runner.caughtUp());
  const settled = whenDone(runner.settled());
  await end(broken);
  expect(caughtUp).not.toHaveBeenCalled();
  runner.request();
  await end();
  expect(caughtUp).toHaveBeenCalled();
  expect(settled).not.toHaveBeenCalled();
  await end();
  expect(settled).toHaveBeenCalled();
});

test.each([undefined, broken])(
  "close() waits for a pass that ends with %s, and no other follows",
  async (error) => {
    const { runner, clock, passes, onFailure, end } = setUp({ intervalMs: 100 });
    runner.request();
    runner.request();
    runner.requestIn(50);
    const closed = whenDone(runner.close());
    await clock.advance(1000);
    expect(closed).not.toHaveBeenCalled();
    const setTimer = vi.spyOn(clock, "setTimer");
    await end(error);
    expect(closed).toHaveBeenCalled();
    runner.request();
    runner.requestIn(0);
    expect(passes).toHaveLength(1);
    expect(setTimer).not.toHaveBeenCalled();
    expect(onFailure).not.toHaveBeenCalled();
  },
);

test("dueWork() covers the requests before its call, so a loop that is never idle does not hold it", async () => {
  const { clock, runner, end } = setUp();
  runner.request();
  runner.request();
  const [work] = dueWork(clock);
  await end();
  runner.request();
  expect([work?.action, work?.state()]).toEqual(["work", "due"]);
  await end();
  expect([runner.isRunning, work?.state()]).toEqual([true, "done"]);
  await end();
  expect(dueWork(clock)).toEqual([]);
});

test("dueWork() has a request for the next turn, but neither a delay nor the interval", async () => {
  const { clock, runner, end } = setUp({ intervalMs: 100 });
  runner.requestIn(50);
  await clock.advance(50);
  expect([runner.isRunning, dueWork(clock)]).toEqual([true, []]);
  runner.requestIn(0);
  await end();
  expect(dueWork(clock)).toHaveLength(1);
  await end();
  expect(dueWork(clock)).toEqual([]);
});

test("a failed pass and a stop end the due work", async () => {
  const { clock, runner, end } = setUp({ retryMs: 100 });
  runner.request();
  await end(broken);
  expect(dueWork(clock)).toEqual([]);
  runner.request();
  const [work] = dueWork(clock);
  runner.stop();
  runner.request();
  expect([work?.state(), dueWork(clock)]).toEqual(["done", []]);
});

test("a loop is slow from a long pass on, until a pass is quick again", async () => {
  const { clock, runner, end } = setUp();
  const states = () => dueWork(clock).map((work) => work.state());
  runner.request();
  await clock.advance(slowPassMs + 1);
  expect(states()).toEqual(["slow"]);
  await end();
  runner.request();
  expect(states()).toEqual(["slow"]);
  await end();
  runner.request();
  expect(states()).toEqual(["due"]);
});

test("a loop is no longer slow after a rest", async () => {
  const { clock, runner, end } = setUp();
  runner.request();
  await clock.advance(slowPassMs + 1);
  await end(undefined, slowPassMs + 1);
  runner.request();
  expect(dueWork(clock).map((work) => work.state())).toEqual(["due"]);
});

test("promised work stays due through a long pass and a failure, until a retry succeeds", async () => {
  const { clock, runner, end } = setUp({ isPromised: true, retryMs: 100 });
  runner.request();
  const [work] = dueWork(clock);
  await clock.advance(slowPassMs + 1);
  await end(broken, 100);
  expect(work?.state()).toBe("due");
  await end();
  expect(work?.state()).toBe("done");
});
