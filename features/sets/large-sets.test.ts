/** Sets that need parts. The tests count the work of an apply and of the restorer. */
import { buffer } from "node:stream/consumers";
import { describe, expect, test, vi } from "vitest";
import { FabricError } from "../../base/errors/index.ts";
import { levelPart } from "../../daemon/server/index.ts";
import { allRights } from "../../registry/index.ts";
import { levelKey, levels } from "../../store/index.ts";
import { declaredFabric, policy, request, shop } from "../../test/fixtures/declared-fabric.ts";
import { Planner } from "./declaration/planner.ts";

const keysOf = (count: number, value = "v") =>
  Object.fromEntries(Array.from({ length: count }, (_, at) => [`app/settings/key-${at}`, `${value}${at}`]));
const large = { set: "app", keys: keysOf(6000) };
/** Needs parts with few keys, so that a test can interrupt each write. */
const heavy = (value: string) => ({ set: "app", keys: keysOf(8, value.repeat(50_000)) });

const withRanges = (count: number, from = 0) => {
  const blocks = Array.from({ length: count }, (_, at) => ({
    ipBlock: { cidr: `2a00:1450:4001:${(from + at).toString(16)}::/64` },
  }));
  return {
    set: "app",
    networks: shop.networks,
    policies: [policy("partners", { ingress: [{ from: blocks }] })],
  };
};

async function start() {
  const fabric = await declaredFabric();
  const records = async () => (await fabric.store.range("sets/declared/")).items;
  return { ...fabric, records };
}

describe("apply()", () => {
  test("writes and removes many keys per transaction, and leaves nothing", async () => {
    const fabric = await start();
    const before = await fabric.storedKeys();
    const txns = vi.spyOn(fabric.store, "txn");
    await fabric.apply(large);
    expect(txns.mock.calls.length).toBeLessThan(6000 / 40);
    expect(fabric.registry.kvKeys("app/")).toHaveLength(6000);
    expect(await fabric.sets.list()).toEqual([
      { name: "app", members: { keys: 6000 }, appliedAtMs: expect.any(Number) },
    ]);
    await expect.poll(fabric.status).toMatchObject({ state: "ok", summary: "1 set as declared" });
    txns.mockClear();
    await fabric.apply({ set: "app" });
    expect(txns.mock.calls.length).toBeLessThan(6000 / 40);
    expect(await fabric.storedKeys()).toEqual(before);
  });

  test("writes many services per transaction, and removes their nodes with the last", async () => {
    const fabric = await start();
    const before = await fabric.storedKeys();
    const services = Array.from({ length: 200 }, (_, at) => ({
      name: `s${at}`,
      node: `n${at % 3}`,
      address: "192.0.2.1",
    }));
    const txns = vi.spyOn(fabric.store, "txn");
    await fabric.apply({ set: "app", services });
    expect((await fabric.plan({ set: "app", services })).unchanged).toBe(200);
    await fabric.apply({ set: "app" });
    expect(txns.mock.calls.length).toBeLessThan(25);
    expect(await fabric.storedKeys()).toEqual(before);
  });

  test("of one more key stores about one part again, and keeps the flags of keys", async () => {
    const fabric = await start();
    await fabric.apply(large);
    const { index } = fabric.registry;
    await fabric.writer.kvPut("app/settings/key-0", Buffer.from("other"), { flags: 7n });
    await fabric.apply({ set: "app", keys: { "app/first": "1", ...large.keys } });
    const records = await fabric.records();
    expect(records.length).toBeGreaterThan(6);
    expect(records.filter(({ modRevision }) => modRevision > index).length).toBeLessThanOrEqual(3);
    expect(fabric.registry.kv("app/settings/key-0")?.flags).toBe(7n);
  });

  test("can be repeated after the server died at any write, and the set is never half of two files", async () => {
    const fabric = await start();
    const before = await fabric.storedKeys();
    const txn = fabric.store.txn.bind(fabric.store);
    const next = {
      set: "app",
      keys: { ...heavy("b").keys, "app/settings/key-7": undefined, "app/new": "1" },
    };
    const file = JSON.parse(JSON.stringify(next));
    for (let writes = 0, isDone = false; !isDone; writes++) {
      await fabric.apply(heavy("a"));
      let left = writes;
      const spy = vi.spyOn(fabric.store, "txn").mockImplementation(async (input) => {
        if (left-- <= 0) throw new FabricError("STORE_CLOSED", "killed");
        return txn(input);
      });
      isDone = await fabric.apply(file).then(
        () => true,
        () => false,
      );
      spy.mockRestore();
      await fabric.server(false).restorer.check();
      const letters = [0, 1, 2, 3, 4, 5, 6].map((at) => fabric.value(`app/settings/key-${at}`)?.[0]);
      expect(new Set(letters).size).toBe(1);
      await fabric.apply(file);
      expect(fabric.value("app/settings/key-7")).toBeUndefined();
      await fabric.apply({ set: "app" });
      expect(await fabric.storedKeys()).toEqual(before);
    }
  });

  test("stores a policy with 20,000 ranges, which the servers then restore", async () => {
    const fabric = await start();
    await fabric.apply(withRanges(20_000));
    const file = withRanges(20_000, 1);
    await fabric.apply(file);
    await fabric.policies.removePolicy("shop", "partners");
    await fabric.restorer.check();
    expect(await fabric.plan(file)).toMatchObject({ steps: [], unchanged: 2 });
  });

  test("limits the rest of its policies", async () => {
    const ports = Array.from({ length: 1500 }, (_, at) => ({ port: at + 1 }));
    const policies = Array.from({ length: 50 }, (_, at) => policy(`p${at}`, { ingress: [{ ports }] }));
    await expect((await start()).plan({ set: "app", policies })).rejects.toThrow("512 KiB apart from keys");
  });

  test("refuses more large policies than an owner may have, before it writes anything", async () => {
    const fabric = await start();
    const [wide] = withRanges(1600).policies;
    const policies = Array.from({ length: 17 }, (_, at) => policy(`p${at}`, wide?.spec));
    const file = { set: "app", networks: shop.networks, policies };
    const before = await fabric.storedKeys();
    await expect(fabric.apply(file)).rejects.toThrow("the operator would have 17 policies above 64 KiB");
    expect(await fabric.storedKeys()).toEqual(before);
    expect((await fabric.plan(file)).steps.at(-1)?.refusal).toMatchObject({ code: "POLICY_LIMIT" });
  });

  test("takes members from a large set with adopt", async () => {
    const fabric = await start();
    await fabric.apply(heavy("a"));
    await fabric.apply({ set: "other", keys: keysOf(1) }, { adopt: true });
    expect((await fabric.sets.list()).map(({ members }) => members)).toEqual([{ keys: 7 }, { keys: 1 }]);
  });

  test("stores one record, and refuses more, until the upgrade is finished", async () => {
    const fabric = await start();
    vi.spyOn(fabric.parts.get(levelPart), "isRaised", "get").mockReturnValue(false);
    await expect(fabric.apply(large)).rejects.toThrow("512 KiB until `heddle upgrade finish`");
    await fabric.apply(heavy("a"));
    const [only, ...others] = await fabric.records();
    expect(others).toEqual([]);
    expect(Object.keys(JSON.parse(Buffer.from(only?.value ?? []).toString()))).toEqual([
      "members",
      "accessor",
      "appliedAtMs",
    ]);
  });

  test("reads a long request as an upload, up to its limit", async () => {
    const fabric = await start();
    const send = (body: Uint8Array) =>
      fabric.handle({
        method: "POST",
        target: "/v1/heddle/apply",
        headers: {},
        body: new Uint8Array(0),
        upload: ReadableStream.from([body]),
      });
    expect((await send(Buffer.from(JSON.stringify(request(heavy("a")))))).status).toBe(200);
    expect(String((await send(Buffer.alloc(13 * 2 ** 20))).body)).toContain("the body has more than");
  });
});

test("a snapshot brings a large set back", async () => {
  const fabric = await start();
  await fabric.apply(heavy("a"));
  const call = { target: "/v1/snapshot", headers: {}, body: new Uint8Array(0) };
  const body = await buffer(
    (await fabric.handle({ ...call, method: "GET" })).body as AsyncIterable<Uint8Array>,
  );
  await fabric.apply(heavy("b"));
  expect((await fabric.handle({ ...call, method: "PUT", body })).status).toBe(200);
  await fabric.writer.kvDelete("app/settings/key-3");
  await fabric.restorer.check();
  expect(await fabric.sets.plan(request(heavy("a")), allRights)).toMatchObject({ steps: [], unchanged: 8 });
});

test.each([
  ['set "app"', heavy("a")],
  ["policy shop/partners", withRanges(2000)],
])("a snapshot with the large %s is refused until the upgrade is finished", async (entry, file) => {
  const fabric = await start();
  const setLevel = (level: number) =>
    fabric.store.txn({ success: [{ op: "put", key: levelKey, value: Buffer.from(String(level)) }] });
  const call = { target: "/v1/snapshot", headers: {}, body: new Uint8Array(0) };
  const save = async () =>
    buffer((await fabric.handle({ ...call, method: "GET" })).body as AsyncIterable<Uint8Array>);
  const restore = (body: Uint8Array) => fabric.handle({ ...call, method: "PUT", body });
  const empty = await save();
  await fabric.apply(file);
  const snapshot = await save();
  await setLevel(levels.previous);
  expect((await restore(empty)).status).toBe(200);
  const { status, body } = await restore(snapshot);
  expect([status, await fabric.records()]).toEqual([409, []]);
  expect(String(body)).toContain(`${entry} is too large for the previous release`);
  await setLevel(levels.own);
  expect((await restore(snapshot)).status).toBe(200);
});

test("a set that lacks a part is reported, and an apply repairs it", async () => {
  const fabric = await start();
  await fabric.apply(heavy("a"));
  await fabric.store.txn({ success: [{ op: "delete", key: (await fabric.records()).at(-1)?.key ?? "" }] });
  await fabric.restorer.check();
  expect(await fabric.sets.list()).toMatchObject([{ problem: "its apply did not finish; repeat it" }]);
  await fabric.apply(heavy("a"), { adopt: true });
  expect(await fabric.sets.list()).toEqual([
    { name: "app", members: { keys: 8 }, appliedAtMs: expect.any(Number) },
  ]);
});

describe("the restorer", () => {
  test("compares only the keys, services, queries and policies that have changed, and reads no set again", async () => {
    const fabric = await start();
    await fabric.apply({ ...shop, keys: large.keys });
    await fabric.restorer.check();
    const compare = vi.spyOn(Planner.prototype, "compare");
    const compared = () =>
      new Set(compare.mock.calls.flatMap(([members]) => members.map(({ name }) => name)));
    const ranges = vi.spyOn(fabric.store, "range");
    await fabric.writer.kvPut("elsewhere", Buffer.from("1"));
    await fabric.restorer.check();
    const withoutTopic = ["shop", "tor", "db"];
    expect(compared()).toEqual(new Set(withoutTopic));
    expect(ranges.mock.calls.filter(([prefix]) => prefix.startsWith("sets/"))).toEqual([
      ["sets/", { keysOnly: true }],
    ]);
    await fabric.writer.kvDelete("app/settings/key-5");
    await fabric.restorer.check();
    expect(compared()).toEqual(new Set([...withoutTopic, "app/settings/key-5"]));
    expect(fabric.value("app/settings/key-5")).toBe("v5");
    compare.mockRestore();
  });

  test("restores every kind that changes after its first comparison", async () => {
    const fabric = await start();
    await fabric.apply(shop);
    await fabric.restorer.check();
    await fabric.writer.kvDeleteTree("shop/");
    await fabric.policies.removePolicy("shop", "db");
    await fabric.writer.deleteQuery(fabric.registry.queryNamed("near-db")?.id ?? "");
    const record = fabric.registry.serviceOfNode("external", "db");
    await fabric.writer.txn(
      record ? [{ kind: "service", verb: "set", index: 0, record: { ...record, name: "other" } }] : [],
    );
    expect((await fabric.plan(shop)).steps).toHaveLength(6);
    await fabric.restorer.check();
    expect((await fabric.plan(shop)).steps).toEqual([]);
  });

  test("restores the other keys of a transaction that one key fails", async () => {
    const fabric = await start();
    await fabric.apply({ set: "app", keys: keysOf(3) });
    await fabric.writer.kvDeleteTree("app/");
    const refusal = new FabricError("REGISTRY_LIMIT", "no room");
    vi.spyOn(fabric.writer, "txn").mockRejectedValueOnce(refusal);
    vi.spyOn(fabric.writer, "kvPut").mockRejectedValueOnce(refusal);
    await fabric.restorer.check();
    expect(fabric.registry.kvKeys("app/")).toHaveLength(2);
    expect(await fabric.sets.list()).toMatchObject([{ problem: "restore key app/settings/key-0: no room" }]);
  });
});
