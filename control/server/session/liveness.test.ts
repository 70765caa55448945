import { expect, test } from "vitest";
import { parseIp } from "../../../base/addr/index.ts";
import { Registry, RegistryWriter } from "../../../registry/index.ts";
import { MemoryStore } from "../../../store/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { Liveness } from "./liveness.ts";

const ttlMs = 10_000;

async function fixture() {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  const registry = await Registry.open({ store, clock, datacenter: "dc1" });
  const writer = new RegistryWriter({ store, registry, clock });
  await writer.upsertNode({
    name: "n1",
    id: "6b1e9e0c-0000-4000-8000-000000000001",
    address: parseIp("192.0.2.1"),
    datacenter: "dc1",
    meta: {},
    taggedAddresses: {},
  });
  const failures: unknown[] = [];
  const confirm = async () => undefined;
  const liveness = () =>
    new Liveness("n1", {
      store,
      writer,
      registry,
      clock,
      ttlMs,
      confirm,
      onFailure: (error) => failures.push(error),
    });
  const sendHeartbeats = async (live: Liveness, forMs: number) => {
    for (let ms = 0; ms < forMs; ms += 1000) {
      live.heartbeat();
      await clock.advance(1000);
    }
  };
  return { clock, store, registry, liveness, sendHeartbeats, failures };
}

test("a node is alive while it sends heartbeats, and dead when its TTL has expired", async () => {
  const { registry, liveness, sendHeartbeats, clock } = await fixture();
  const live = liveness();
  await live.start();
  await sendHeartbeats(live, 60_000);
  expect(registry.isLive("n1")).toBe(true);
  await clock.advance(ttlMs + 1000);
  expect(registry.isLive("n1")).toBe(false);
});

test("a session that was suspended past its TTL and overwrites a newer one cannot mark a live node as dead", async () => {
  const { registry, liveness, sendHeartbeats, clock, failures } = await fixture();
  const stale = liveness();
  await stale.start();
  await clock.advance(ttlMs + 1000);
  const current = liveness();
  await current.start();
  // The resumed process finds one heartbeat in its socket, and then the end of the session.
  stale.heartbeat();
  await stale.stop(false);
  await sendHeartbeats(current, 2 * ttlMs);
  expect([registry.isLive("n1"), failures]).toEqual([true, []]);
});

test("a delayed join at another server does not mark a live node as dead when its lease ends", async () => {
  const { registry, liveness, sendHeartbeats } = await fixture();
  const current = liveness();
  await current.start();
  await sendHeartbeats(current, 5000);
  const late = liveness();
  await late.start();
  await late.stop(false);
  for (let second = 0; second < 20; second++) {
    await sendHeartbeats(current, 1000);
    expect(registry.isLive("n1")).toBe(true);
  }
});

test("a lease that the store lost is replaced at the next heartbeat", async () => {
  const { registry, liveness, sendHeartbeats, clock } = await fixture();
  const live = liveness();
  await live.start();
  await clock.advance(3 * ttlMs);
  expect(registry.isLive("n1")).toBe(false);
  await sendHeartbeats(live, 1000);
  expect(registry.isLive("n1")).toBe(true);
});

test("a lease that ends before its time is replaced at the next heartbeat, before a renewal is due", async () => {
  const { store, registry, liveness, sendHeartbeats } = await fixture();
  const live = liveness();
  await live.start();
  await store.revokeLease(live.lease as string);
  await sendHeartbeats(live, 2000);
  expect(registry.isLive("n1")).toBe(true);
});
