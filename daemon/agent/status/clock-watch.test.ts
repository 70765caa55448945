import { expect, test } from "vitest";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { worded } from "../../../test/fixtures/worded.ts";
import { ClockWatch } from "./clock-watch.ts";

const hourMs = 3600_000;
const cause = Object.assign(new Error("certificate is not yet valid"), { code: "CERT_NOT_YET_VALID" });
const error = new Error("reach server", { cause });

test("a node whose clock is behind the time of its last run blames itself for a refused certificate", () => {
  const clock = new ManualClock();
  const watch = new ClockWatch(clock, clock.wallMs() + 2 * hourMs);
  expect(watch.update({ error }).map(worded)).toMatchObject([
    { fix: expect.stringContaining("the clock of this host") },
  ]);
  expect(watch.update({ error: new Error("no route") })).toEqual([]);
});

test("a node blames the server for it only if their clocks have agreed before", () => {
  const clock = new ManualClock();
  const watch = new ClockWatch(clock, 0);
  expect(watch.update({ error }).map(worded)[0]?.fix).toContain("on both machines");
  expect(watch.update({ server: { name: "s1", clock: { atMs: clock.wallMs(), movedMs: 0 } } })).toEqual([]);
  expect(watch.update({ error }).map(worded)[0]?.fix).toContain("the clock of the server's host");
});

test("a difference counts when it lasts, and its share then stays the same", async () => {
  const clock = new ManualClock();
  const watch = new ClockWatch(clock, 0);
  const update = (lagMs: number) =>
    watch.update({
      server: { name: "s1", clock: { atMs: clock.wallMs() + hourMs - lagMs, movedMs: hourMs } },
    });
  expect(update(0)).toEqual([]);
  await clock.advance(4000);
  expect(update(0).map(worded)[0]?.summary).toMatch(
    /^the clock of server s1 is .* ahead of that of this host/,
  );
  const { share } = watch;
  update(30_000);
  expect(watch.share).toBe(share);
});

test("a report that is old, as after a pause of either side, shows no difference", async () => {
  const clock = new ManualClock();
  const watch = new ClockWatch(clock, 0);
  const server = { name: "s1", clock: { atMs: clock.wallMs(), movedMs: 0 } };
  for (const pauseMs of [0, hourMs, 4000, 4000]) {
    await clock.advance(pauseMs);
    expect(watch.update({ server })).toEqual([]);
  }
});
