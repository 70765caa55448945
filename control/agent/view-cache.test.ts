import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { MemoryStore } from "../../store/index.ts";
import { service, TestFabric } from "../../test/control/fabric.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { storeViewCache } from "./view-cache.ts";

let fabric: TestFabric;
beforeEach(() => {
  fabric = new TestFabric();
});
afterEach(() => fabric.close());

const stampAt = (savedWallMs: number) => ({ storeId: "s", revision: 1, savedWallMs });

test("keeps views with content for the next run, marks them as cached, and removes forgotten ones", async () => {
  const server = await fabric.server();
  const cache = storeViewCache(fabric.store);
  const limits = { viewSaveDelayMs: 1, viewStampMs: 0 };
  const first = fabric.agent([server.address], { cache, limits });
  await vi.waitFor(() => expect(first.client.state.connected).toBe(true));
  const { node } = first.client;
  const epoch = first.client.state.welcome?.epoch ?? 0;
  const services = ["web", "web-2", "gone"].map((name) => service(node.name, name));
  await server.writer.syncNode(node.name, epoch, { full: true, services, checks: [] });
  const views = ["service/web", "service/web-2", "service/gone", "service/nothing"].map((name) =>
    first.client.subscribe(name),
  );
  await Promise.all(views.map((view) => view.whenConfirmed()));
  expect(views[0]?.confirmed).toBe(true);
  views[2]?.forget();
  views[0]?.close();
  await first.client.close();
  expect(await cache.list()).toEqual(["service/web-2", "service/web"]);

  const disconnected = fabric.agent(["127.0.0.1:1"], { cache, node });
  const view = disconnected.client.subscribe("service/web");
  await view.whenReady();
  expect([view.confirmed, [...view.items.keys()].length]).toEqual([false, 1]);
  expect(view.ageMs()).toBeLessThan(60_000);
  await disconnected.client.close();
  const back = fabric.agent([server.address], { cache, node });
  const again = back.client.subscribe("service/web");
  await again.whenConfirmed();
  expect([again.confirmed, again.items.size]).toEqual([true, 1]);
});

test("reports its age since the last contact with a server, not since the last change", async () => {
  const clock = new ManualClock();
  const cache = storeViewCache(new MemoryStore({ clock }));
  await cache.save("service/web", { puts: new Map([["a", "1"]]), deletes: [] }, stampAt(1000));
  await cache.recordContact(9000);
  expect((await cache.load("service/web"))?.savedWallMs).toBe(9000);
  await cache.save("service/web", { puts: new Map(), deletes: [] }, stampAt(12_000));
  expect((await cache.load("service/web"))?.savedWallMs).toBe(12_000);
});
