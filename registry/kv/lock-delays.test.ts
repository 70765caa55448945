import { expect, onTestFinished, test } from "vitest";
import { MemoryStore } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { planNode } from "../catalog/plan-node.ts";
import { Registry } from "../registry.ts";
import { RegistryWriter } from "../registry-writer.ts";
import { lockDelaysPrefix } from "./lock-delays.ts";

const delayMs = 30_000;
const value = Buffer.from("1");

/** A session has ended while it held the key `k`. */
async function afterEndOfHolder(behavior: "release" | "delete", leasesMax = 10) {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock, limits: { leasesMax } });
  const start = async () => {
    const registry = await Registry.open({ store, clock, datacenter: "dc1" });
    onTestFinished(() => registry.close());
    return new RegistryWriter({ store, registry, clock });
  };
  const running = await start();
  const node = { name: "n1", id: "", address: "192.0.2.1", datacenter: "dc1", meta: {}, taggedAddresses: {} };
  await running.upsertNode(planNode(node));
  const spec = { node: "n1", name: "", behavior, ttl: "", ttlMs: 0, nodeChecks: [], serviceChecks: [] };
  const holder = await running.createSession({ ...spec, lockDelayMs: delayMs });
  const next = await running.createSession({ ...spec, lockDelayMs: 0 });
  await running.kvPut("k", value, { acquire: holder });
  await running.endSession(holder);
  const locks = async (server: RegistryWriter) =>
    (await server.kvPut("k", value, { acquire: next })).succeeded;
  return { clock, store, start, running, locks };
}

test.each(["release", "delete"] as const)(
  "a server that starts during a delay keeps it (%s)",
  async (behavior) => {
    const { clock, store, start, locks } = await afterEndOfHolder(behavior);
    await clock.advance(delayMs / 2);
    const restarted = await start();
    await clock.advance(delayMs / 2 - 1);
    expect(await locks(restarted)).toBe(false);
    await clock.advance(1001);
    expect(await locks(restarted)).toBe(true);
    expect((await store.range(lockDelaysPrefix)).items).toEqual([]);
  },
);

test("a running server ends the delay on time, and a later one accepts the new holder", async () => {
  const { clock, start, running, locks } = await afterEndOfHolder("release");
  await clock.advance(delayMs - 1);
  expect(await locks(running)).toBe(false);
  await clock.advance(1);
  expect(await locks(running)).toBe(true);
  expect(await locks(await start())).toBe(true);
});

test("a session ends even if the store has no room for the record of its delay", async () => {
  const { store, running, locks } = await afterEndOfHolder("release", 0);
  expect((await store.range(lockDelaysPrefix)).items).toEqual([]);
  expect(await locks(running)).toBe(false);
});
