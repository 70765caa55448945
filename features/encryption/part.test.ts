import { expect, test, vi } from "vitest";
import { writeEncryption } from "../../registry/index.ts";
import { MemoryStore } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { encryptionPart } from "./part.ts";

test("the row of earlier nodes waits for a distant store, and keeps its problem without one", async () => {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  await store.txn({ success: [writeEncryption("on")] });
  const nodes = [1, 2].map((n) => ({ name: `h${n}`, fabric: { underlay: [`203.0.113.${n}`] } }));
  const registry = { nodes: () => nodes, contact: () => ({ roundTripMs: 500 }) };
  const needs = { storage: { store }, catalog: { registry } };
  const { status } = await encryptionPart.open({ clock } as never, needs as never);
  const txn = store.txn.bind(store);
  const stateWith = async (delayMs: number) => {
    vi.spyOn(store, "txn").mockImplementation(async (request) => {
      await new Promise((resolve) => clock.setTimer(delayMs, () => resolve(undefined)));
      return txn(request);
    });
    const rows = status?.("report");
    for (let step = 0; step < 100; step++) await clock.advance(100);
    return (await rows)?.[0]?.state;
  };
  expect(await stateWith(1500)).toBe("degraded");
  expect(await stateWith(3_600_000)).toBe("degraded");
});
