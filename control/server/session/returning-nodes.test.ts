import { expect, test } from "vitest";
import { liveKey } from "../../../registry/index.ts";
import { MemoryStore } from "../../../store/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { keepReturningNodes } from "./returning-nodes.ts";

const limits = { liveTtlMs: 10_000, returnPerNodeMs: 10_000, returnRateMin: 10, returnMaxMs: 35_000 };

async function fixture(nodes: number, changed = {}) {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  const join = async (node: string) => {
    const { id: lease } = await store.grantLease(limits.liveTtlMs);
    const put = { op: "put", key: liveKey(node), value: new Uint8Array(), lease } as const;
    await store.txn({ success: [put] });
  };
  for (let n = 0; n < nodes; n++) await join(`n${n}`);
  const ending = new AbortController();
  const kept = keepReturningNodes({ store, clock, limits: { ...limits, ...changed }, signal: ending.signal });
  const isAlive = async (node: string) => (await store.range(liveKey(node))).items.length === 1;
  return { clock, join, kept, ending, isAlive };
}

test("nodes are kept alive while their agents may reconnect, in proportion to their number, up to the maximum", async () => {
  for (const [nodes, aliveMs] of [
    [1, 10_000],
    [3, 30_000],
    [9, 35_000],
  ] as const) {
    const { clock, kept, isAlive } = await fixture(nodes);
    await clock.advance(aliveMs - 1);
    expect(await isAlive("n0")).toBe(true);
    await clock.advance(limits.liveTtlMs / 4 + 1);
    expect(await isAlive("n0")).toBe(false);
    await kept;
  }
});

test("a slow server keeps nodes alive for as long as many agents arrive, and not for a few late ones", async () => {
  const { clock, join, kept, isAlive } = await fixture(400, { returnPerNodeMs: 5, returnMaxMs: 180_000 });
  let returned = 0;
  const arrive = async (perSecond: number, seconds: number) => {
    for (let second = 0; second < seconds; second++) {
      for (let i = 0; i < perSecond; i++) await join(`n${returned++}`);
      await clock.advance(1000);
    }
  };
  await arrive(15, 20);
  expect(await isAlive("n399")).toBe(true);
  await arrive(1, 13);
  expect(await isAlive("n399")).toBe(false);
  await clock.advance(limits.liveTtlMs);
  await kept;
});

test("a returned node depends only on its own lease", async () => {
  const { clock, join, isAlive } = await fixture(3);
  await join("n1");
  await clock.advance(limits.liveTtlMs);
  expect([await isAlive("n0"), await isAlive("n1")]).toEqual([true, false]);
});

test("stops with the server", async () => {
  const { clock, ending, kept, isAlive } = await fixture(9);
  ending.abort();
  await kept;
  await clock.advance(limits.liveTtlMs);
  expect(await isAlive("n0")).toBe(false);
});
