import { expect, onTestFinished, test, vi } from "vitest";
import { parseCidr } from "../../base/addr/index.ts";
import { tenantsPrefix } from "../../base/tenancy/index.ts";
import { MemoryStore, putRecord, RunningTime } from "../../store/index.ts";
import { service } from "../../test/control/fabric.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { planNode } from "../catalog/plan-node.ts";
import { assignedOffsetKey } from "../keys.ts";
import { Registry } from "../registry.ts";
import { RegistryWriter } from "../registry-writer.ts";
import { AddressAssigner, serviceAddressHoldMs, serviceRangesWrite } from "./address-assigner.ts";

/** More than the interval at which removed services are looked at. */
const sweepMs = 1_000_000;
const ranges = [parseCidr("240.72.0.0/16"), parseCidr("fd72::/112")];

async function fabric(range = ranges) {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  const registry = await Registry.open({ store, clock, datacenter: "dc1" });
  const writer = new RegistryWriter({ store, registry, clock });
  const node = { name: "n1", id: "", address: "192.0.2.1", datacenter: "dc1", meta: {}, taggedAddresses: {} };
  await writer.upsertNode(planNode(node));
  const failures: unknown[] = [];
  const start = () => {
    const assigner = new AddressAssigner({
      store,
      registry,
      clock,
      ages: new RunningTime(store, clock),
      rangesAfter: async (stored) => (stored.length > 0 ? stored : range),
      onFailure: (error) => failures.push(error),
    });
    onTestFinished(() => assigner.close());
    return assigner;
  };
  const register = (name: string, more = {}) =>
    writer.registerService(service("n1", name, { meta: { "heddle-virtual": "true" }, ...more }));
  const addressOf = (name: string) =>
    vi.waitFor(() => {
      const addresses = registry.serviceAddresses(name);
      expect(addresses.length).toBeGreaterThan(0);
      return addresses;
    });
  onTestFinished(() => registry.close());
  const put = async (key: string, record: object) =>
    registry.applied((await store.txn({ success: [putRecord(key, record)] })).revision);
  const addLab = (createdAtMs: number) => put(`${tenantsPrefix}lab`, { createdAtMs });
  const remove = async (name: string) => {
    await writer.deregisterService("n1", name);
    await vi.waitFor(() => expect(registry.serviceAddresses(name)).toEqual([]));
  };
  return { clock, store, registry, writer, failures, start, register, addressOf, put, addLab, remove };
}

test("a service with the metadata gets one address per family, which a restart keeps", async () => {
  const { registry, start, register, addressOf } = await fabric();
  const first = start();
  await register("web");
  await register("plain", { meta: {} });
  const before = await addressOf("web");
  expect(before).toEqual([expect.stringMatching(/^240\.72\./), expect.stringMatching(/^fd72::/)]);
  await first.close();
  start();
  await register("db");
  expect(await addressOf("db")).not.toEqual(before);
  expect(registry.serviceAddresses("WEB")).toEqual(before);
  expect(registry.serviceAddresses("plain")).toEqual([]);
});

test("readers of the service wait until it has its address", async () => {
  const { registry, start, register, addressOf } = await fabric();
  await register("web");
  const topic = { kind: "service", name: "web" } as const;
  const index = registry.indexOf(topic);
  start();
  await addressOf("web");
  expect(registry.indexOf(topic)).toBeGreaterThan(index);
});

test("the address of a removed service passes to another tenant early only beyond its tenant's share", async () => {
  const { store, registry, writer, failures, start, register, addressOf } = await fabric([
    parseCidr("240.72.0.0/30"),
  ]);
  const { revision } = await store.txn({ success: [putRecord(`${tenantsPrefix}lab`, {})] });
  await registry.applied(revision);
  start();
  const remove = async (name: string) => {
    await addressOf(name);
    await writer.deregisterService("n1", name);
    await vi.waitFor(() => expect(registry.serviceAddresses(name)).toEqual([]));
  };
  for (const name of ["lab-a", "lab-b"]) await register(name);
  await remove("lab-a");
  await register("web");
  await vi.waitFor(() => expect(failures).toMatchObject([{ code: "REGISTRY_LIMIT" }]));
  await remove("lab-b");
  await register("api");
  await addressOf("api");
});

test("a removed service has its address again when it returns, unless all others are in use", async () => {
  const { registry, writer, failures, start, register, addressOf } = await fabric([
    parseCidr("240.72.0.0/30"),
  ]);
  start();
  await register("a");
  await register("b");
  const a = await addressOf("a");
  const b = await addressOf("b");
  expect(a).not.toEqual(b);
  await writer.deregisterService("n1", "a");
  await vi.waitFor(() => expect(registry.serviceAddresses("a")).toEqual([]));
  await register("a");
  expect(await addressOf("a")).toEqual(a);
  await writer.deregisterService("n1", "a");
  await vi.waitFor(() => expect(registry.serviceAddresses("a")).toEqual([]));
  await register("c");
  expect(await addressOf("c")).toEqual(a);
  await register("d");
  await vi.waitFor(() => expect(failures).toMatchObject([{ code: "REGISTRY_LIMIT" }]));
  expect(registry.serviceAddresses("d")).toEqual([]);
});

test("the address of a removed service is free after a day", async () => {
  const { clock, store, registry, writer, start, register, addressOf } = await fabric();
  start();
  await register("web");
  await addressOf("web");
  await writer.deregisterService("n1", "web");
  await vi.waitFor(() => expect(registry.serviceAddresses("web")).toEqual([]));
  const records = async () => (await store.range("service-addresses/names/")).items.length;
  expect(await records()).toBe(1);
  await clock.advance(serviceAddressHoldMs + 2 * sweepMs);
  await vi.waitFor(async () => expect(await records()).toBe(0));
});

test("the assigner follows ranges that another server has stored", async () => {
  const { store, start, register, addressOf } = await fabric();
  start();
  await register("web");
  await addressOf("web");
  await store.txn({ success: [serviceRangesWrite([parseCidr("100.98.0.0/28")])] });
  await expect.poll(() => addressOf("web")).toEqual([expect.stringMatching(/^100\.98\.0\.(\d|1[0-4])$/)]);
});

test("a clock that is far ahead does not end the reservation of a removed service's address", async () => {
  const { clock, store, writer, start, register, addressOf } = await fabric();
  const reserved = async () => (await store.range(assignedOffsetKey("web"))).items.length;
  start();
  await register("web");
  await addressOf("web");
  await writer.removeNode("n1");
  await clock.advance(1);
  clock.jumpWall(100 * serviceAddressHoldMs);
  await clock.advance(2 * sweepMs);
  expect(await reserved()).toBe(1);
  await clock.advance(serviceAddressHoldMs);
  expect(await reserved()).toBe(0);
});

test.each(["a successor", "the operator"])(
  "%s gets another address for a tenant's name, and the former one is held for a day",
  async (next) => {
    const { clock, store, start, register, addressOf, addLab, remove } = await fabric();
    const offsets = async () => (await store.range("service-addresses/names/")).items.length;
    await addLab(1);
    start();
    await register("lab-db");
    const first = await addressOf("lab-db");
    await remove("lab-db");
    await register("lab-db");
    expect(await addressOf("lab-db")).toEqual(first);
    await remove("lab-db");
    await store.txn({ success: [{ op: "delete", key: `${tenantsPrefix}lab` }] });
    if (next === "a successor") await addLab(2);
    await register("lab-db");
    expect(await addressOf("lab-db")).not.toEqual(first);
    expect(await offsets()).toBe(2);
    await clock.advance(serviceAddressHoldMs + 2 * sweepMs);
    await vi.waitFor(async () => expect(await offsets()).toBe(1));
  },
);

test("the address of a removed tenant does not count as the operator's in a full range", async () => {
  const { store, failures, start, register, addressOf, addLab, remove } = await fabric([
    parseCidr("240.72.0.0/30"),
  ]);
  await addLab(1);
  start();
  for (const name of ["lab-db", "web"]) await register(name);
  await addressOf("lab-db");
  await remove("lab-db");
  await store.txn({ success: [{ op: "delete", key: `${tenantsPrefix}lab` }] });
  await register("api");
  await vi.waitFor(() => expect(failures).toMatchObject([{ code: "REGISTRY_LIMIT" }]));
});

test.each([
  ["in use", undefined, true],
  ["released by this tenant", 6, true],
  ["released by a predecessor", 4, false],
])("a record of 0.9.0 that is %s", async (_, goneAtMs, isKept) => {
  const { store, start, register, addressOf, put, addLab } = await fabric();
  await addLab(5);
  await put(assignedOffsetKey("lab-db"), { name: "lab-db", offset: 7, goneAtMs });
  await register("lab-db");
  start();
  const stored = async () =>
    `${Buffer.from((await store.range(assignedOffsetKey("lab-db"))).items[0]?.value ?? [])}`;
  await expect.poll(stored).toContain("lab/5");
  expect((await addressOf("lab-db"))[0] === "240.72.0.7").toBe(isKept);
});

test("a running service keeps its address when a tenant adopts it, is lost, and is added again", async () => {
  const { store, start, register, addressOf, addLab } = await fabric();
  start();
  await register("lab-db");
  const first = await addressOf("lab-db");
  const stored = async () =>
    `${Buffer.from((await store.range(assignedOffsetKey("lab-db"))).items[0]?.value ?? [])}`;
  for (const createdAtMs of [1, 0, 2]) {
    await addLab(createdAtMs);
    await expect.poll(stored).toContain(`lab/${createdAtMs}`);
    expect(await addressOf("lab-db")).toEqual(first);
  }
});

test("the name of a Swarm's service gets an address, also if it came before the assigner's start", async () => {
  const { start, register, addressOf } = await fabric();
  await register("prod_db.shop.docker", { kind: "container", address: "" });
  start();
  expect(await addressOf("prod_db.shop.docker")).toHaveLength(2);
});
