/** Counts the work of filters between two turns of the event loop. */
import { expect, test, vi } from "vitest";
import { LinearRegex, regexSliceWork } from "../../../registry/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { startApi } from "../../../test/fixtures/api.ts";
import { compileFilter } from "./evaluate.ts";
import { select } from "./select.ts";

const itself = <T>(item: T) => item;
const outputs = (count: number, chars: number) =>
  Array.from({ length: count }, (_, at) => ({ Output: `${at}`.padStart(chars, "x") }));

test("select() returns the items of a long list in their order", async () => {
  const items = outputs(20_000, 8);
  const found = await select(compileFilter('Output matches "7$" and not "77" in Output'), items, itself);
  expect(found).toEqual(items.filter(({ Output }) => Output.endsWith("7") && !Output.includes("77")));
});

test.each([
  ["many items", "Output", outputs(50, 4000)],
  ["one item with many values", "Checks.Output", [{ Checks: outputs(50, 4000) }]],
])(
  "select() does at most one slice of work on %s before it waits for its turn",
  async (_, selector, items) => {
    const matched = vi.spyOn(LinearRegex.prototype, "test");
    const selected = select<object>(compileFilter(`${selector} matches "timeout"`), items, itself);
    expect(matched.mock.calls.length * 4000 * "timeout".length).toBeLessThanOrEqual(regexSliceWork);
    expect(await selected).toEqual([]);
    expect(matched).toHaveBeenCalledTimes(50);
    matched.mockRestore();
  },
);

test("select() waits for its turn also between the terms of a filter without patterns", async () => {
  const shape = vi.fn(itself<object>);
  const terms = Array.from({ length: 200 }, (_, at) => `Output == a${at}`);
  const selected = select(compileFilter(terms.join(" or ")), outputs(2000, 8), shape);
  expect(shape.mock.calls.length * terms.length).toBeLessThanOrEqual(regexSliceWork);
  expect(await selected).toEqual([]);
});

test("select() ends when its client has left, and at the limit of its work", async () => {
  const filter = compileFilter('Output matches "timeout"');
  const shape = vi.fn(itself<object>);
  const client = new AbortController();
  const selected = select(filter, outputs(50, 4000), shape, client);
  client.abort(new Error("left"));
  await expect(selected).rejects.toThrow("left");
  expect(shape.mock.calls.length).toBeLessThan(5);
  await expect(select(filter, outputs(50, 4000), itself, {}, 1e6)).rejects.toThrow("too much work");
});

test("a wide pattern reads short texts only, a short one any text, and a filter has few wide ones", async () => {
  const wide = 'Output matches "[a-m][a-z0-9 ]{900}[!?]$"';
  expect(await select(compileFilter(wide), outputs(2, 100), itself)).toEqual([]);
  await expect(select(compileFilter(wide), outputs(1, 4000), itself)).rejects.toThrow("shorten the pattern");
  expect(
    await select(compileFilter('Output matches "timeout|x0"'), outputs(1, 500_000), itself),
  ).toHaveLength(1);
  expect(() => compileFilter(Array(5).fill(wide).join(" or "))).toThrow("more than 4096 steps");
});

test("clients share a filter in progress, and it outlives the client that started it", async () => {
  const { handle, registry } = await startApi({ clock: new ManualClock() });
  const ask = (method: string, target: string, body = "", signal?: AbortSignal) =>
    handle({ method, target, headers: {}, body: Buffer.from(body), signal });
  for (const [at, { Output }] of outputs(30, 4000).entries()) {
    const Check = { CheckID: `c${at}`, Name: "c", Output };
    await ask("PUT", "/v1/catalog/register", JSON.stringify({ Node: "b", Address: "192.0.2.1", Check }));
  }
  const target = `/v1/health/state/any?filter=${encodeURIComponent('Output matches "timeout|x29$"')}`;
  const reads = vi.spyOn(registry, "checksInState");
  const first = new AbortController();
  const { test: matches } = LinearRegex.prototype;
  let matched = 0;
  const spy = vi.spyOn(LinearRegex.prototype, "test").mockImplementation(function (this: LinearRegex, text) {
    if (++matched === 20) first.abort(new Error("left"));
    return matches.call(this, text);
  });
  const left = expect(ask("GET", target, "", first.signal)).rejects.toThrow("left");
  const others = await Promise.all(Array.from({ length: 10 }, () => ask("GET", target)));
  spy.mockRestore();
  await left;
  for (const { body } of others) expect(JSON.parse(String(body))).toMatchObject([{ CheckID: "c29" }]);
  expect(reads).toHaveBeenCalledTimes(2);
});
