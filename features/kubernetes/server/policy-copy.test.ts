import { expect, test, vi } from "vitest";
import { describeFault } from "../../../base/errors/index.ts";
import { Listeners } from "../../../base/listeners/index.ts";
import { MemoryStore } from "../../../store/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { passLimits } from "../duty-runner.ts";
import { copyWatchedPolicies, policyCopyLimits } from "./policy-copy.ts";

const { dutyEveryMs, dutyRetryMs } = passLimits;
const { policyQuietMs, policyGatherMs } = policyCopyLimits;

function setUp() {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  const log = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() };
  const start = (cluster: string) => {
    const items = new Map<string, object>();
    const listeners = new Listeners<[[]]>();
    const watch = { items, onChange: listeners.add.bind(listeners), stop: () => listeners.clear() };
    const duty = copyWatchedPolicies(watch, { cluster, store, clock, log });
    const list = (...names: readonly string[]) => {
      items.clear();
      for (const name of names) {
        const annotations = name === "misspelt" ? { "heddle.io/mode": "audti" } : {};
        items.set(name, { metadata: { namespace: "shop", name, annotations }, spec: {} });
      }
      listeners.notify([]);
    };
    return { duty, list };
  };
  const keys = async () => (await store.range("")).items.map(({ key }) => key);
  const storedAfter = async (ms: number) => {
    await clock.advance(ms);
    return (await keys()).flatMap((key) => /[\w-]+:shop\/\w+$/.exec(decodeURIComponent(key)) ?? []).sort();
  };
  return { store, log, start, keys, storedAfter };
}

test("the store gets the last of several changes in a row", async () => {
  const { start, storedAfter } = setUp();
  const { list } = start("prod");
  list("a", "b");
  list("b", "c");
  await storedAfter(policyQuietMs);
  expect(await storedAfter(policyQuietMs)).toEqual(["prod:shop/b", "prod:shop/c"]);
});

test("policies that arrive one by one are copied together, and a stream of changes delays them by a limited time", async () => {
  const { start, storedAfter } = setUp();
  const { list } = start("prod");
  const stepMs = policyQuietMs - 50;
  for (let waitedMs = stepMs; waitedMs < policyGatherMs; waitedMs += stepMs) {
    list("deny");
    expect(await storedAfter(stepMs)).toEqual([]);
  }
  list("allow", "deny");
  expect(await storedAfter(stepMs)).toEqual(["prod:shop/allow", "prod:shop/deny"]);
});

test("a newly elected server deletes nothing before its first list, and then what has gone meanwhile", async () => {
  const { start, storedAfter } = setUp();
  const previous = start("prod");
  previous.list("a", "b");
  await storedAfter(policyQuietMs);
  await previous.duty.close();
  const { list } = start("prod");
  expect(await storedAfter(3 * dutyEveryMs)).toEqual(["prod:shop/a", "prod:shop/b"]);
  list("b");
  expect(await storedAfter(dutyEveryMs)).toEqual(["prod:shop/b"]);
});

test("a cluster leaves the policies of another one alone, also if its name starts the other's", async () => {
  const { start, storedAfter } = setUp();
  start("prod-2").list("a");
  await storedAfter(policyQuietMs);
  start("prod").list();
  expect(await storedAfter(policyQuietMs)).toEqual(["prod-2:shop/a"]);
});

test("a failed copy is repeated, logged once, and reported while it lasts", async () => {
  const { store, log, start, storedAfter } = setUp();
  const failing = vi.spyOn(store, "txn").mockRejectedValue(new Error("disk full"));
  const { duty, list } = start("prod");
  list("a");
  await storedAfter(policyQuietMs);
  expect(duty.problems()).toEqual([]);
  await storedAfter(dutyRetryMs);
  expect(duty.problems().map(describeFault)).toEqual([expect.stringContaining("disk full")]);
  failing.mockRestore();
  expect(await storedAfter(dutyRetryMs)).toEqual(["prod:shop/a"]);
  expect(duty.problems()).toEqual([]);
  expect(log.warn).toHaveBeenCalledOnce();
});

test("a store that has lost the policies gets them again, until the duty ends", async () => {
  const { store, start, keys, storedAfter } = setUp();
  const lose = async () => store.txn({ success: (await keys()).map((key) => ({ op: "delete", key })) });
  const { duty, list } = start("prod");
  list("a");
  await storedAfter(policyQuietMs);
  await lose();
  expect(await storedAfter(dutyEveryMs)).toEqual(["prod:shop/a"]);
  await duty.close();
  await lose();
  expect(await storedAfter(dutyEveryMs)).toEqual([]);
});

test("the status names a misspelt annotation until it is corrected", async () => {
  const { start, storedAfter } = setUp();
  const { duty, list } = start("prod");
  list("a", "misspelt");
  await storedAfter(policyQuietMs);
  await storedAfter(policyQuietMs);
  expect(duty.problems().map(describeFault)).toEqual([
    expect.stringContaining('shop/misspelt, heddle.io/mode: expected "audit"'),
  ]);
  list("a");
  await storedAfter(policyQuietMs);
  expect(duty.problems()).toEqual([]);
});
