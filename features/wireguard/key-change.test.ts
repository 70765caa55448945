import { expect, test } from "vitest";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { KeyChange } from "./key-change.ts";

const minuteMs = 60_000;
const dayMs = 24 * 60 * minuteMs;
const lifetimeMs = 7 * dayMs;

/** The fabric has one other node, `b`. */
function fabric({ isUp = true, blocks = 1, isRelay = false, more = {} } = {}) {
  const clock = new ManualClock();
  const state = { connected: true, storeSilentMs: undefined as number | undefined, sinceMs: 0 };
  const other = { up: isUp };
  const open = new Set<object>();
  const subscribe = () => {
    const view = { items: new Map([["b", other]]), confirmed: true, forget: () => open.delete(view) };
    open.add(view);
    return view;
  };
  const change = new KeyChange({ state, subscribe } as never, clock);
  const members = {
    nodes: new Map([["b", { name: "b", fabric: { wireguard: { isRelay }, ...more } }]]),
    prefixes: new Map([["b", Array.from({ length: blocks })]]),
  } as never;
  /** Asks now, and again after the time. */
  const isDue = async (ageMs: number, afterMs = 5 * minuteMs) => {
    change.isDue(members, ageMs, lifetimeMs);
    await clock.advance(afterMs);
    return change.isDue(members, ageMs, lifetimeMs);
  };
  return { clock, state, other, open, change, isDue };
}

test("an old key is replaced while all nodes are up, and a young one needs no view", async () => {
  const { isDue, open } = fabric();
  expect([await isDue(lifetimeMs), open.size]).toEqual([true, 1]);
  expect([await isDue(0), open.size]).toEqual([false, 0]);
});

test("the change waits for a node that has blocks and no server, until it returns", async () => {
  const { isDue, other, change } = fabric({ isUp: false });
  expect([await isDue(100 * dayMs), change.awaited]).toEqual([false, ["b"]]);
  other.up = true;
  expect([await isDue(100 * dayMs), change.awaited]).toEqual([true, []]);
});

test.each([
  ["whose lease has ended", { blocks: 0 }, 0],
  ["that is ephemeral", { more: { isEphemeral: true } }, dayMs],
  ["that is a relay without blocks", { blocks: 0, isRelay: true }, 28 * dayMs],
])("the wait for a node %s is limited", async (_, node, waitMs) => {
  const { isDue } = fabric({ isUp: false, ...node });
  expect([await isDue(lifetimeMs + waitMs - 1), await isDue(lifetimeMs + waitMs)]).toEqual([false, true]);
});

test("a node without a server or a store keeps its key, also in the first minutes after their return", async () => {
  const { isDue, state, clock } = fabric();
  state.connected = false;
  expect(await isDue(lifetimeMs)).toBe(false);
  Object.assign(state, { connected: true, storeSilentMs: 9000, sinceMs: clock.monotonicMs() });
  expect(await isDue(lifetimeMs)).toBe(false);
  state.storeSilentMs = undefined;
  expect([await isDue(lifetimeMs, 4 * minuteMs), await isDue(lifetimeMs, minuteMs)]).toEqual([false, true]);
});
