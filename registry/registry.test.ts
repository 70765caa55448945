import { describe, expect, onTestFinished, test, vi } from "vitest";
import { parseIp, parseMac } from "../base/addr/index.ts";
import { systemClock } from "../base/clock/index.ts";
import { FabricError } from "../base/errors/index.ts";
import { MemoryStore } from "../store/index.ts";
import { check as anyCheck, service as anyService } from "../test/control/fabric.ts";
import { ManualClock } from "../test/fakes/manual-clock.ts";
import { moved } from "../test/fixtures/moved.ts";
import { checkKey, kvKey, liveKey, serviceKey } from "./keys.ts";
import type { CheckRecord, NodeRecord, ServiceRecord } from "./model.ts";
import { Registry } from "./registry.ts";
import { RegistryWriter } from "./registry-writer.ts";
import { transaction } from "./transaction.ts";
import type { Topic } from "./wait/topic.ts";

const web: Topic = { kind: "service", name: "web" };
const bytes = (text: string) => new TextEncoder().encode(text);

function node(name: string, fabric = false, epoch = 1): NodeRecord {
  const identity = {
    zone: "z",
    underlay: [parseIp("192.0.2.1")],
    vtepMac: parseMac("02:00:00:00:00:01"),
    vxlanPort: 4789,
    epoch,
  };
  return {
    name,
    id: `id-${name}`,
    address: parseIp("192.0.2.1"),
    datacenter: "dc1",
    meta: {},
    taggedAddresses: {},
    ...(fabric && { fabric: identity }),
  };
}

function service(nodeName: string, id: string, name = id, tags: readonly string[] = []): ServiceRecord {
  return anyService(nodeName, id, { name, tags });
}

function check(
  nodeName: string,
  id: string,
  serviceId = "",
  status: CheckRecord["status"] = "passing",
): CheckRecord {
  return anyCheck(nodeName, id, { status, serviceId, serviceName: serviceId });
}

async function setup(store = new MemoryStore()) {
  const registry = await Registry.open({ store, clock: systemClock, datacenter: "dc1" });
  onTestFinished(() => registry.close());
  return { store, registry, writer: new RegistryWriter({ store, registry, clock: systemClock }) };
}

/** Whether a reader of the topic still waits after all pending work has run. */
async function sleeps(registry: Registry, topic: Topic, action: () => Promise<unknown>): Promise<boolean> {
  const leave = new AbortController();
  let woken = false;
  const waiting = moved(registry, topic, registry.indexOf(topic), leave.signal).then(
    () => {
      woken = true;
    },
    () => undefined,
  );
  await action();
  await new Promise((resolve) => setImmediate(resolve));
  leave.abort();
  await waiting;
  return !woken;
}

describe("liveness", () => {
  test("a fabric node is critical until it is live, passing while it is live, and critical when its lease ends", async () => {
    const { store, registry, writer } = await setup();
    await writer.upsertNode(node("n1", true));
    await writer.registerService(service("n1", "web"));
    const status = () => registry.service("web")[0]?.checks.map(({ id, status: now }) => `${id} ${now}`);
    expect(status()).toEqual(["serfHealth critical"]);
    const lease = await store.grantLease(60_000);
    await writer.setLive("n1", lease.id);
    expect(status()).toEqual(["serfHealth passing"]);
    expect(registry.checksInState("passing")[0]?.output).toBe("Agent alive and reachable");
    const before = registry.indexOf(web);
    await store.revokeLease(lease.id);
    await moved(registry, web, before);
    expect(status()).toEqual(["serfHealth critical"]);
    expect(registry.checksOfNode("n1")[0]?.modifyIndex).toBe(registry.index);
  });

  test("a node outside the fabric has no such check unless it registers one", async () => {
    const { registry, writer } = await setup();
    await writer.upsertNode(node("n1"));
    expect(registry.checksOfNode("n1")).toEqual([]);
    await writer.registerCheck(check("n1", "serfHealth"));
    expect(registry.checksOfNode("n1").map(({ id }) => id)).toEqual(["serfHealth"]);
  });

  test("a heartbeat that rewrites a live node's key wakes no reader", async () => {
    const { store, registry, writer } = await setup();
    await writer.upsertNode(node("n1", true));
    await writer.registerService(service("n1", "web"));
    await writer.setLive("n1", (await store.grantLease(60_000)).id);
    const again = (await store.grantLease(60_000)).id;
    expect(await sleeps(registry, web, () => writer.setLive("n1", again))).toBe(true);
  });
});

describe("waiting", () => {
  test("a reader wakes for its own service only", async () => {
    const { store, registry, writer } = await setup();
    await writer.upsertNode(node("n1", true));
    await writer.upsertNode(node("n2"));
    await writer.registerService(service("n1", "web"));
    await writer.registerService(service("n2", "db"));
    const asleep = (action: () => Promise<unknown>) => sleeps(registry, web, action);
    expect(await asleep(() => writer.registerService(service("n2", "db", "db", ["x"])))).toBe(true);
    expect(await asleep(() => writer.registerCheck(check("n2", "c", "db")))).toBe(true);
    expect(await asleep(() => writer.registerCheck(check("n2", "host")))).toBe(true);
    expect(await asleep(() => writer.kvPut("web", bytes("x")))).toBe(true);
    expect(await asleep(() => writer.upsertNode({ ...node("n2"), meta: { a: "b" } }))).toBe(true);
    expect(await asleep(() => writer.registerService(service("n1", "web")))).toBe(true);
    expect(await asleep(() => writer.registerCheck(check("n1", "c", "web")))).toBe(false);
    expect(await asleep(() => writer.updateCheck("n1", "c", "critical", "down"))).toBe(false);
    expect(await asleep(() => writer.registerCheck(check("n1", "host")))).toBe(false);
    expect(await asleep(() => writer.upsertNode({ ...node("n1", true), meta: { a: "b" } }))).toBe(false);
    expect(await asleep(async () => writer.setLive("n1", (await store.grantLease(60_000)).id))).toBe(false);
    expect(await asleep(() => writer.deregisterService("n1", "web"))).toBe(false);
    expect(registry.service("web")).toEqual([]);
  });

  test("a reader of a key or a prefix wakes for its own keys only", async () => {
    const { registry, writer } = await setup();
    await writer.kvPut("a/1", bytes("1"));
    const prefix: Topic = { kind: "kvPrefix", prefix: "a/" };
    const key: Topic = { kind: "kv", key: "a/1" };
    expect(await sleeps(registry, prefix, () => writer.kvPut("b", bytes("1")))).toBe(true);
    expect(await sleeps(registry, prefix, () => writer.kvPut("a/1", bytes("1")))).toBe(true);
    expect(await sleeps(registry, prefix, () => writer.kvPut("a/2", bytes("1")))).toBe(false);
    expect(await sleeps(registry, key, () => writer.kvPut("a/2", bytes("2")))).toBe(true);
    expect(await sleeps(registry, key, () => writer.kvDelete("a/1"))).toBe(false);
    expect(await sleeps(registry, { kind: "kv", key: "new" }, () => writer.kvPut("new", bytes("2")))).toBe(
      false,
    );
  });

  test("the list of names changes with names and tags, not with another instance of the same service", async () => {
    const { registry, writer } = await setup();
    await writer.upsertNode(node("n1"));
    await writer.registerService(service("n1", "w1", "web", ["a"]));
    const names: Topic = { kind: "services" };
    expect(await sleeps(registry, names, () => writer.registerCheck(check("n1", "c", "w1")))).toBe(true);
    expect(
      await sleeps(registry, names, () =>
        writer.registerService({ ...service("n1", "w1", "web", ["a"]), port: 81 }),
      ),
    ).toBe(true);
    expect(
      await sleeps(registry, names, () => writer.registerService(service("n1", "w1", "web", ["b"]))),
    ).toBe(false);
    expect(registry.serviceNames()).toEqual(new Map([["web", ["b"]]]));
  });

  test("a reader whose index is ahead sleeps until the topic passes it", async () => {
    const { registry, writer } = await setup();
    const { revision } = await writer.kvPut("k", bytes("1"));
    let woken = false;
    const waiting = moved(registry, { kind: "kv", key: "k" }, revision + 1).then(() => {
      woken = true;
    });
    await writer.kvPut("k", bytes("2"));
    await new Promise((resolve) => setImmediate(resolve));
    expect(woken).toBe(false);
    await writer.kvPut("k", bytes("3"));
    await waiting;
  });

  test("too many readers are rejected, and a reader that leaves makes room", async () => {
    const store = new MemoryStore();
    const registry = await Registry.open({ store, clock: systemClock, datacenter: "dc1", waitersMax: 1 });
    onTestFinished(() => registry.close());
    const leave = new AbortController();
    const first = moved(registry, web, registry.index, leave.signal);
    await expect(moved(registry, web, registry.index)).rejects.toMatchObject({ code: "REGISTRY_LIMIT" });
    leave.abort();
    await expect(first).rejects.toBe(leave.signal.reason);
    expect(registry.status().waiters).toBe(0);
  });

  test("a reader of another client displaces the oldest reader of the client that has all", async () => {
    const store = new MemoryStore();
    const registry = await Registry.open({ store, clock: systemClock, datacenter: "dc1", waitersMax: 2 });
    onTestFinished(() => registry.close());
    const ended: number[] = [];
    for (const [n, client] of ["a", "a", "b"].entries())
      registry.park({ topic: web, index: registry.index, client, changed() {}, ended: () => ended.push(n) });
    expect(ended).toEqual([0]);
    expect(registry.status().waiters).toBe(2);
  });

  test("close() rejects all waiting readers", async () => {
    const { registry } = await setup();
    const topic = moved(registry, web, registry.index);
    const revision = registry.applied(1000);
    await Promise.all([
      expect(topic).rejects.toMatchObject({ code: "REGISTRY_CLOSED" }),
      expect(revision).rejects.toMatchObject({ code: "REGISTRY_CLOSED" }),
      registry.close(),
    ]);
  });
});

describe("indexes", () => {
  test("the index of a prefix does not decrease when its newest key is deleted", async () => {
    const { registry, writer } = await setup();
    await writer.kvPut("a/1", bytes("1"));
    await writer.kvPut("a/2", bytes("1"));
    const prefix: Topic = { kind: "kvPrefix", prefix: "a/" };
    const { revision } = await writer.kvDelete("a/2");
    expect(registry.indexOf(prefix)).toBe(revision);
    expect(registry.indexOf({ kind: "kv", key: "a/1" })).toBeLessThan(revision);
    expect(registry.indexOf({ kind: "kvPrefix", prefix: "b/" })).toBeLessThan(revision);
  });

  test("a service's index remains after its last instance is deleted", async () => {
    const { registry, writer } = await setup();
    await writer.upsertNode(node("n1"));
    await writer.registerService(service("n1", "web"));
    const { revision } = await writer.deregisterService("n1", "web");
    expect(registry.indexOf(web)).toBe(revision);
  });

  test("a new registry never returns an index below 1 and follows the store's revisions", async () => {
    const { registry, writer } = await setup();
    expect(registry.indexOf(web)).toBeGreaterThanOrEqual(1);
    const { revision } = await writer.kvPut("k", bytes("v"));
    expect(registry.kv("k")).toMatchObject({ createIndex: revision, modifyIndex: revision });
    expect(registry.index).toBe(revision);
  });
});

describe("one service or check of a node", () => {
  test("equals the entry with that id in the whole list", async () => {
    const { registry, writer } = await setup();
    await writer.upsertNode(node("n1", true));
    await writer.upsertNode(node("outside"));
    for (const name of ["n1", "outside"]) {
      await writer.registerService(service(name, "web"), [check(name, "service:web", "web")]);
      await writer.registerCheck(check(name, "serfHealth", ""));
      for (const one of registry.servicesOfNode(name)) expect(registry.serviceOfNode(name, one.id)).toBe(one);
      for (const one of registry.checksOfNode(name)) expect(registry.checkOfNode(name, one.id)).toBe(one);
    }
    expect(registry.serviceOfNode("n1", "absent")).toBeUndefined();
    expect(registry.checkOfNode("n1", "absent")).toBeUndefined();
    expect(registry.checkOfNode("absent", "serfHealth")).toBeUndefined();
  });
});

describe("syncNode()", () => {
  test("a full sync writes the difference and deletes entries that the agent does not have", async () => {
    const { registry, writer } = await setup();
    await writer.upsertNode(node("n1", true, 3));
    await writer.registerService(service("n1", "old"), [check("n1", "service:old", "old")]);
    const sync = {
      full: true,
      services: [service("n1", "web")],
      checks: [check("n1", "service:web", "web")],
    };
    expect(await writer.syncNode("n1", 3, sync)).toMatchObject({ changed: true });
    expect(registry.servicesOfNode("n1").map(({ id }) => id)).toEqual(["web"]);
    expect(registry.checksOfNode("n1").map(({ id }) => id)).toEqual(["serfHealth", "service:web"]);
    const index = registry.index;
    expect(await writer.syncNode("n1", 3, sync)).toEqual({ changed: false, revision: index });
    expect(registry.index).toBe(index);
  });

  test("a delta changes only what it lists; a large one takes several transactions", async () => {
    const { registry, writer } = await setup();
    await writer.upsertNode(node("n1", true));
    const services = Array.from({ length: 150 }, (_, at) => service("n1", `s${at}`));
    await writer.syncNode("n1", 1, { full: false, services, checks: [] });
    expect(registry.servicesOfNode("n1")).toHaveLength(150);
    await writer.syncNode("n1", 1, {
      full: false,
      services: [],
      checks: [],
      removedServices: ["s0", "absent"],
    });
    expect(registry.servicesOfNode("n1")).toHaveLength(149);
  });

  test("the cost of a delta depends on what it lists, not on the rest of the node", async () => {
    const { registry, writer } = await setup();
    await writer.upsertNode(node("n1", true));
    const services = Array.from({ length: 50 }, (_, at) => service("n1", `s${at}`));
    const checks = services.map(({ id }) => check("n1", `service:${id}`, id));
    await writer.syncNode("n1", 1, { full: false, services, checks });
    const listed = [vi.spyOn(registry, "servicesOfNode"), vi.spyOn(registry, "checksOfNode")];
    const moves = { services: [service("n1", "s7", "renamed")], checks: [check("n1", "service:s7", "s7")] };
    expect(await writer.syncNode("n1", 1, { full: false, ...moves })).toMatchObject({ changed: true });
    expect(await writer.syncNode("n1", 1, { full: false, ...moves })).toMatchObject({ changed: false });
    for (const spy of listed) expect(spy).not.toHaveBeenCalled();
    expect(registry.serviceOfNode("N1", "s7")).toMatchObject({ name: "renamed" });
  });

  test("an agent with an earlier epoch and an unknown node are rejected", async () => {
    const { writer } = await setup();
    const sync = { full: false, services: [service("n1", "web")], checks: [] };
    await expect(writer.syncNode("n1", 1, sync)).rejects.toMatchObject({ code: "REGISTRY_NODE_NOT_FOUND" });
    await writer.upsertNode(node("n1", true, 2));
    await expect(writer.syncNode("n1", 1, sync)).rejects.toMatchObject({ code: "REGISTRY_STALE_EPOCH" });
    await expect(writer.upsertNode(node("n1", true, 1))).rejects.toMatchObject({
      code: "REGISTRY_STALE_EPOCH",
    });
  });
});

describe("following the store", () => {
  test("a write resolves when its own registry has applied it, even if the watch is late", async () => {
    const store = new MemoryStore();
    const watch = store.watch.bind(store);
    store.watch = async function* (...args) {
      for await (const batch of watch(...args)) {
        await new Promise((resolve) => setTimeout(resolve, 5));
        yield batch;
      }
    };
    const { registry, writer } = await setup(store);
    await writer.kvPut("k", bytes("1"));
    expect(registry.kv("k")).toBeDefined();
    await store.txn(
      transaction([], [{ op: "put", key: kvKey("other"), value: new Uint8Array(18).fill(1, 0, 1) }]),
    );
    expect(registry.kv("other")).toBeUndefined();
    await registry.barrier();
    expect(registry.kv("other")).toBeDefined();
  });

  test("after a store failure the registry reconnects, and its last contact shows the failure", async () => {
    const store = new MemoryStore();
    const clock = new ManualClock();
    const watch = store.watch.bind(store);
    let broken = true;
    store.watch = (...args) => {
      if (broken) throw new FabricError("STORE_UNAVAILABLE", "down");
      return watch(...args);
    };
    const registry = await Registry.open({ store, clock, datacenter: "dc1" });
    onTestFinished(() => registry.close());
    await clock.advance(50);
    await store.txn(
      transaction([], [{ op: "put", key: kvKey("k"), value: new Uint8Array(18).fill(1, 0, 1) }]),
    );
    expect(registry.contact().following).toBe(false);
    expect(registry.contact().lastContactMs).toBeGreaterThan(0);
    broken = false;
    await clock.advance(5000);
    expect(registry.contact()).toEqual({ following: true, lastContactMs: 0 });
    expect(registry.kv("k")).toBeDefined();
  });

  test("a shared store counts as lost only if its watch stays away for longer than an election takes", async () => {
    const store = new MemoryStore();
    const clock = new ManualClock();
    const down = () => {
      throw new FabricError("STORE_UNAVAILABLE", "no leader");
    };
    store.watch = down;
    const registry = await Registry.open({ store, clock, datacenter: "dc1", shared: true });
    onTestFinished(() => registry.close());
    store.range = async () => down();
    await clock.advance(3000);
    expect(registry.contact().following).toBe(true);
    await clock.advance(2000);
    expect(registry.contact().following).toBe(false);
  });

  test("a registry that opens later has the same content", async () => {
    const { store, registry, writer } = await setup();
    await writer.upsertNode(node("n1", true));
    await writer.registerService(service("n1", "a/b", "web"), [check("n1", "service:a/b", "a/b")]);
    await writer.kvPut("x/ç", bytes("1"), { flags: 2n ** 64n - 1n });
    const { registry: later } = await setup(store);
    expect(later.service("web")).toEqual(registry.service("web"));
    expect(later.kv("x/ç")).toEqual(registry.kv("x/ç"));
    expect(later.kv("x/ç")?.flags).toBe(2n ** 64n - 1n);
  });

  test("after compaction it loads again and reports what was deleted meanwhile", async () => {
    const store = new MemoryStore({ limits: { historyEventsMax: 3 } });
    const { registry, writer } = await setup(store);
    await writer.upsertNode(node("n1", true));
    await writer.registerService(service("n1", "web"));
    await writer.kvPut("gone", bytes("1"));
    const before = registry.indexOf(web);
    const woken = moved(registry, web, before);
    // One synchronous burst: the registry's watch falls behind the history after the first write.
    const burst = [
      store.txn(transaction([], [{ op: "put", key: kvKey("first"), value: new Uint8Array(0) }])),
      store.txn(transaction([], [{ op: "delete", key: serviceKey("n1", "web") }])),
      store.txn(transaction([], [{ op: "delete", key: kvKey("gone") }])),
      ...Array.from({ length: 10 }, (_, at) =>
        store.txn(transaction([], [{ op: "put", key: kvKey(`new${at}`), value: new Uint8Array(0) }])),
      ),
    ];
    await Promise.all(burst);
    await woken;
    expect(registry.service("web")).toEqual([]);
    expect(registry.kv("gone")).toBeUndefined();
    expect(registry.indexOf({ kind: "kv", key: "gone" })).toBeGreaterThan(before);
  });

  test("a damaged record is counted and treated as absent, and all others remain", async () => {
    const { store, registry, writer } = await setup();
    await writer.upsertNode(node("n1"));
    await writer.registerService(service("n1", "web"));
    const { revision } = await store.txn(
      transaction(
        [],
        [
          { op: "put", key: serviceKey("n1", "web"), value: bytes("{") },
          { op: "put", key: serviceKey("n1", "db"), value: bytes('{"port":"x"}') },
          { op: "put", key: checkKey("n1", "c"), value: new Uint8Array([0xff]) },
          { op: "put", key: kvKey("k"), value: bytes("?") },
          { op: "put", key: "catalog/nodes/%zz", value: bytes("{}") },
          { op: "put", key: liveKey("unknown"), value: new Uint8Array(0) },
        ],
      ),
    );
    await registry.applied(revision);
    expect(registry.status()).toMatchObject({ damaged: 4, services: 0, checks: 0, keys: 0, nodes: 1 });
    expect(registry.service("web")).toEqual([]);
  });

  test("names of nodes and services are case-insensitive, and nodes are also found by id", async () => {
    const { registry, writer } = await setup();
    await writer.upsertNode(node("Node1"));
    await writer.registerService(service("Node1", "w", "Web"));
    expect(registry.service("wEB")[0]?.service.name).toBe("Web");
    expect(registry.node("node1")?.name).toBe("Node1");
    expect(registry.node("id-Node1")?.name).toBe("Node1");
    expect([...registry.serviceNames().keys()]).toEqual(["Web"]);
  });

  test("addresses map to their nodes and instances", async () => {
    const { registry, writer } = await setup();
    await writer.upsertNode(node("n1"));
    await writer.registerService({ ...service("n1", "web"), address: "10.0.0.1" });
    const ip = parseIp("10.0.0.1");
    expect(registry.atAddress(ip).services.map(({ service: { id } }) => id)).toEqual(["web"]);
    expect(registry.atAddress(parseIp("192.0.2.1")).nodes.map(({ name }) => name)).toEqual(["n1"]);
    expect(await sleeps(registry, { kind: "address", ip }, () => writer.deregisterService("n1", "web"))).toBe(
      false,
    );
    expect(registry.atAddress(ip)).toEqual({ nodes: [], services: [] });
  });
});
