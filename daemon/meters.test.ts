import { expect, test } from "vitest";
import type { FabricBackend, Metric } from "../api/index.ts";
import { systemClock } from "../base/clock/index.ts";
import { MemoryStore } from "../store/index.ts";
import { ManualClock } from "../test/fakes/manual-clock.ts";
import { connectionMetrics, type MeasuredConnection } from "./agent/connection/part.ts";
import { dataplaneMetrics, type MeasuredDataplane } from "./agent/dataplane/part.ts";
import { type MeasuredServer, serverMetrics } from "./server/server-meter.ts";
import { StoreTimes } from "./server/timed-store.ts";

const pool = { network: "default", pool: "10.1.0.0/16" };

function valuesOf(metrics: readonly Metric[], name: string) {
  return metrics.find((metric) => metric.name === name)?.values;
}

function node(state: object, untilMs?: number): MeasuredConnection {
  return {
    client: { state: { connected: true, ...state } },
    trust: { untilMs },
    clock: { wallMs: () => 1000 },
  } as unknown as MeasuredConnection;
}

test("dataplaneMetrics() shows the addresses left in a node's blocks, and repairs of the kernel", () => {
  const metrics = dataplaneMetrics({
    ipam: { status: () => [{ ...pool, used: 3, free: 61 }] },
    reconciler: { status: { passes: 9, operations: 7, repairs: 2, problemCount: 0 } },
  } as unknown as MeasuredDataplane);
  expect(valuesOf(metrics, "heddle.node.addresses.free")).toEqual([{ value: 61, labels: pool }]);
  expect(valuesOf(metrics, "heddle.kernel.repairs.total")).toEqual([{ value: 2 }]);
});

test.each([
  ["0 while the node follows every change", { lastContactMs: 900 }, 0],
  ["the time since the server lost its store", { storeSilentMs: 3000 }, 3],
  ["the time since the last contact with a server", { connected: false, lastContactMs: 5000 }, 5],
])("the age of the views is %s", (_, state, seconds) => {
  expect(valuesOf(connectionMetrics(node(state)), "heddle.views.age.seconds")).toEqual([{ value: seconds }]);
});

test("a node's certificate has an expiry once there is one", () => {
  const expiry = (untilMs?: number) =>
    valuesOf(connectionMetrics(node({}, untilMs)), "consul.agent.tls.cert.expiry");
  expect(expiry()).toEqual([]);
  expect(expiry(61_000)).toEqual([{ value: 60 }]);
});

function server(clock: MeasuredServer["clock"], poolUse: FabricBackend["poolUse"]): MeasuredServer {
  return {
    datacenter: "dc1",
    clock,
    registry: {
      status: () => ({ following: false, lastContactMs: 2000, nodes: 4 }),
      serviceNames: () => new Map([["web", []]]),
      checksInState: () => [],
    },
    control: { status: () => ({ sessions: 3, gate: { turnedAway: 0 } }) },
    fabric: { poolUse },
    authorities: { authorities: async () => ({ fabric: "f", authorities: [] }) },
    singletons: { working: true },
    store: new StoreTimes(),
  } as unknown as MeasuredServer;
}

test("serverMetrics() shows the catalog under Consul's names, and the addresses left per pool", async () => {
  const use = { ...pool, size: "65534", addressesClaimed: "64", used: "5" };
  const metrics = await serverMetrics(server(systemClock, async () => [use] as never));
  expect(valuesOf(metrics, "consul.state.nodes")).toEqual([{ value: 4, labels: { datacenter: "dc1" } }]);
  expect(valuesOf(metrics, "heddle.pool.addresses.free")).toEqual([{ value: 65_470, labels: pool }]);
  expect(valuesOf(metrics, "heddle.pool.addresses.used")).toEqual([{ value: 5, labels: pool }]);
});

test("while the store does not answer, the other metrics are still served", async () => {
  const clock = new ManualClock();
  const reading = serverMetrics(server(clock, () => new Promise(() => undefined)));
  await clock.advance(2000);
  const metrics = await reading;
  expect(valuesOf(metrics, "heddle.pool.addresses.free")).toEqual([]);
  expect(valuesOf(metrics, "heddle.store.silence.seconds")).toEqual([{ value: 2 }]);
});

test("StoreTimes measures transactions and reads, also those that fail", async () => {
  const times = new StoreTimes();
  const store = times.of(new MemoryStore({ clock: systemClock }));
  await store.range("a/");
  await store.close();
  await expect(store.range("a/")).rejects.toThrow();
  const counts = times.read().values.map(({ value, labels }) => [labels?.["request"], value]);
  expect(counts).toEqual([
    ["transaction", expect.objectContaining({ count: 0 })],
    ["range", expect.objectContaining({ count: 2 })],
  ]);
});
