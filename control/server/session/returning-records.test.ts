/** The records of a node that was down stay critical until its agent has synced them. */
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { FabricError } from "../../../base/errors/index.ts";
import { Listeners } from "../../../base/listeners/index.ts";
import { worstStatus } from "../../../registry/index.ts";
import { check, service, TestFabric, type TestServer } from "../../../test/control/fabric.ts";
import type { RegistrationRecords } from "../../registration-digest.ts";

let fabric: TestFabric;
let server: TestServer;
/** The ids of the instances of `db` that were healthy at any time since the last `clear`. */
const served = new Set<string>();
const healthy = () =>
  server.registry
    .service("db")
    .flatMap(({ service, checks }) => (worstStatus(checks) === "critical" ? [] : service.id));

beforeEach(async () => {
  fabric = new TestFabric();
  server = await fabric.server({ limits: { heartbeatIntervalMs: 50 } });
  server.registry.onChange(() => {
    for (const id of healthy()) served.add(id);
  });
});
afterEach(() => fabric.close());

const db = (id: string) => service("n1", id, { name: "db" });
const withInstances = (...ids: string[]): RegistrationRecords => ({ services: ids.map(db), checks: [] });

/** Connects the agent of n1, which sends its registrations only after `sync`. */
async function join(registrations: () => RegistrationRecords) {
  const complete = Promise.withResolvers<void>();
  const changes = new Listeners();
  const { client } = fabric.agent([server.address], {
    node: fabric.identity("n1", "00000000-0000-4000-8000-000000000001"),
    registrations: {
      registrations,
      onChange: (listener) => changes.add(listener),
      whenComplete: () => complete.promise,
    },
    limits: { registrationRetryMinMs: 60_000, registrationRetryMaxMs: 60_000 },
  });
  await vi.waitFor(() => expect(client.state.connected).toBe(true));
  const sync = () => {
    complete.resolve();
    return client.flushRegistrations();
  };
  return { client, sync, changes };
}

async function goDownWith(records: RegistrationRecords) {
  const { client, sync } = await join(() => records);
  await sync();
  await client.close({ goodbye: true });
  await vi.waitFor(() => expect(server.registry.isLive("n1")).toBe(false));
  served.clear();
}

const failed = check("n1", "c", { serviceId: "old", serviceName: "db", status: "critical" });
const many = Array.from({ length: 150 }, (_, index) => `old-${index}`);

test.each([
  ["was replaced", withInstances("old"), withInstances("new"), ["new"]],
  ["has failed its check", withInstances("old"), { ...withInstances("old"), checks: [failed] }, []],
  ["is one of more than a transaction can delete", withInstances(...many), withInstances("new"), ["new"]],
  ["is unchanged", withInstances("old"), withInstances("old"), ["old"]],
])("a returning node serves only current records if an instance %s", async (_, before, after, current) => {
  await goDownWith(before);
  const { sync } = await join(() => after);
  expect([server.registry.isLive("n1"), healthy()]).toEqual([true, []]);
  await sync();
  expect([healthy(), [...served]]).toEqual([current, current]);
});

test("the records stay critical if the node connects again before it has synced", async () => {
  await goDownWith(withInstances("old"));
  await (await join(() => withInstances("new"))).client.close();
  await (await join(() => withInstances("new"))).sync();
  expect([...served]).toEqual(["new"]);
});

test.each([true, false])(
  "a node that was never down keeps its instances (registry is current: %s)",
  async (isCurrent) => {
    const first = await join(() => withInstances("old"));
    await first.sync();
    await first.client.close();
    if (!isCurrent) vi.spyOn(server.registry, "isLive").mockReturnValue(false);
    await join(() => withInstances("old"));
    expect(healthy()).toEqual(["old"]);
  },
);

test("a node that was down during its session waits for a sync only if one has failed", async () => {
  let records = withInstances("old");
  const { client, sync, changes } = await join(() => records);
  await sync();
  const lapse = async () => {
    await server.writer.clearLive("n1");
    await vi.waitFor(() => expect(server.registry.isLive("n1")).toBe(true));
  };
  await lapse();
  expect(healthy()).toEqual(["old"]);
  records = withInstances("new");
  vi.spyOn(server.writer, "syncNode").mockRejectedValueOnce(new FabricError("STORE_UNAVAILABLE", "stalled"));
  changes.notify();
  await expect(client.flushRegistrations()).rejects.toThrow("stalled");
  await lapse();
  expect(healthy()).toEqual([]);
  await client.flushRegistrations();
  expect(healthy()).toEqual(["new"]);
});
