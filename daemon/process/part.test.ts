import { expect, test } from "vitest";
import { gauge } from "../../api/index.ts";
import { Runner } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { fabricStatusLimits } from "./limits.ts";
import type { Log } from "./log.ts";
import { type OpenPart, type Part, Parts, type ProcessContext } from "./part.ts";
import { inStatusOrder } from "./status-order.ts";
import { startOrUnwind } from "./teardown.ts";

type TestPart = Part<ProcessContext, unknown>;

function process() {
  const events: string[] = [];
  const log = {
    error: ({ part }: { part: string }) => events.push(`log ${part}`),
    warn: ({ action }: { action: string }) => events.push(`warn ${action}`),
  } as unknown as Log;
  const part = (name: string, members: OpenPart = {}, needs: Record<string, TestPart> = {}): TestPart => ({
    name,
    needs,
    open: ({ teardown }, values) => {
      events.push(["open", name, ...Object.values(values)].join(" "));
      teardown.add(name, () => void events.push(`close ${name}`));
      return {
        value: `value of ${name}`,
        start: () => events.push(`start ${name}`),
        serve: () => events.push(`serve ${name}`),
        status: () => [{ name, state: "ok", summary: "" }],
        metrics: () => [gauge(name, "", 1)],
        ...members,
      };
    },
  });
  const clock = new ManualClock();
  const run = (...list: TestPart[]) => startOrUnwind((teardown) => Parts.run(list, { clock, log, teardown }));
  return { events, part, run, clock };
}

const fail = () => Promise.reject(new Error("broken"));

test("each phase runs over the whole list, and a part gets the values of the parts that it needs", async () => {
  const { events, part, run } = process();
  const a = part("a");
  await run(a, part("b", {}, { a }));
  expect(events).toEqual(["open a", "open b value of a", "start a", "start b", "serve a", "serve b"]);
});

test("a part reads the hooks of earlier parts, and a hook that comes too late is refused", async () => {
  type Colored = Part<ProcessContext, { readonly color?: string }>;
  const painter = (color: string): Colored => ({ name: color, open: () => ({ color }) });
  const plain: Colored = { name: "plain", open: () => ({}) };
  const reader: Colored = { name: "reader", open: ({ parts }) => ({ value: parts.earlier("color") }) };
  const run = (...list: Colored[]) =>
    startOrUnwind((teardown) => Parts.run(list, { clock: new ManualClock(), log: {} as Log, teardown }));
  expect((await run(painter("red"), plain, painter("blue"), reader)).get(reader)).toEqual(["red", "blue"]);
  expect((await run(reader, plain)).get(reader)).toEqual([]);
  await expect(run(reader, painter("red"))).rejects.toMatchObject({
    code: "DAEMON_PART_ORDER",
    message: 'open part "red": part "reader" reads its hook color; list it before that part',
  });
});

test("a wrong order is refused before any part opens", async () => {
  const { events, part, run } = process();
  const a = part("a");
  await expect(run(part("b", {}, { a }), a)).rejects.toMatchObject({
    code: "DAEMON_PART_ORDER",
    message: 'open part "b": it needs part "a"; list that part before it',
  });
  await expect(run(a, a)).rejects.toThrow("listed twice");
  expect(events).toEqual([]);
});

test("a part that fails to open closes the earlier ones in reverse order", async () => {
  const { events, part, run } = process();
  await expect(run(part("a"), part("b"), { name: "c", open: fail }, part("d"))).rejects.toThrow("broken");
  expect(events).toEqual(["open a", "open b", "close b", "close a"]);
});

test("a part that fails to start closes all parts, and none serves", async () => {
  const { events, part, run } = process();
  await expect(run(part("a"), part("b", { start: fail }))).rejects.toThrow("broken");
  expect(events).toEqual(["open a", "open b", "start a", "close b", "close a"]);
});

test("a part that fails to report hides neither the status nor the metrics of the others", async () => {
  const { events, part, run } = process();
  const parts = await run(part("a"), part("b", { status: fail, metrics: fail }), part("c"));
  expect(await parts.status()).toMatchObject([
    { name: "a", state: "ok" },
    { name: "b", state: "failed", summary: expect.stringContaining("broken") },
    { name: "c", state: "ok" },
  ]);
  expect((await parts.metrics()).map(({ name }) => name)).toEqual(["a", "c"]);
  expect(events.slice(-2)).toEqual(["log b", "log b"]);
});

test("a part that fails to measure is in the status until it measures again", async () => {
  const { part, run } = process();
  let isBroken = true;
  const parts = await run(part("a", { metrics: () => (isBroken ? fail() : []) }));
  await parts.metrics();
  const row = { name: "metrics", state: "degraded", summary: expect.stringContaining("a (broken)") };
  expect(await parts.status()).toMatchObject([{ name: "a" }, row]);
  isBroken = false;
  await parts.metrics();
  expect(await parts.status()).toMatchObject([{ name: "a" }]);
});

test("a part whose status hangs counts as failed", async () => {
  const { part, run, clock } = process();
  const status = (await run(part("a"), part("b", { status: () => new Promise(() => undefined) }))).status();
  await clock.advance(fabricStatusLimits.partWaitMs);
  expect(await status).toMatchObject([{ state: "ok" }, { name: "b", state: "failed" }]);
});

test.each([
  [false, ["server", "dns", "descriptors", "host", "new", "newer"]],
  [true, ["descriptors", "server", "dns", "host", "new", "newer"]],
])("inStatusOrder() sorts known rows, and appends others as they come (server: %s)", (hasServer, sorted) => {
  const names = ["new", "host", "dns", "newer", "descriptors", "server"];
  const rows = names.map((name) => ({ name, state: "ok", summary: "" }) as const);
  expect(inStatusOrder(rows, { hasServer }).map(({ name }) => name)).toEqual(sorted);
});

test("a runner that keeps failing has a row and a log line until it succeeds, unless the store is the cause", async () => {
  const { run, clock, events } = process();
  let error: Error | undefined = new FabricError("FILES_READ_FAILED", "the disk is slow", {
    fix: "replace it",
  });
  const pass = () => error && Promise.reject(error);
  const parts = await run({
    name: "a",
    open: (context) => ({
      start: () => new Runner({ action: "tidy up", clock: context.clock, pass, intervalMs: 100 }).start(),
    }),
  });
  const rowsAfterPass = () => clock.advance(100).then(() => parts.status());
  expect(await rowsAfterPass()).toEqual([]);
  expect(await rowsAfterPass()).toEqual([
    {
      name: "background work",
      problems: [{ code: "work-failing", summary: "tidy up: the disk is slow", fix: "replace it" }],
      state: "degraded",
      summary: "tidy up: the disk is slow; replace it",
    },
  ]);
  error = new FabricError("STORE_UNAVAILABLE", "no member answers");
  expect(await rowsAfterPass()).toEqual([]);
  error = new Error("broken");
  expect(await rowsAfterPass()).toMatchObject([{ summary: "tidy up: broken; see the log" }]);
  expect(events.filter((each) => each === "warn tidy up")).not.toEqual([]);
  error = undefined;
  expect(await rowsAfterPass()).toEqual([]);
});
