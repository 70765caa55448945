/** Concurrent writes through the registry's writer, over a store whose transactions wait until the test lets them pass. */
import { setImmediate as turn } from "node:timers/promises";
import { describe, expect, onTestFinished, test } from "vitest";
import { FabricError } from "../../base/errors/index.ts";
import { MemoryStore, type Txn, type TxnResult } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { nodeRecord } from "../../test/fixtures/api.ts";
import { recordKey } from "../acl/acl-codec.ts";
import { noGrants } from "../acl/acl-model.ts";
import { AclWriter } from "../acl/acl-writer.ts";
import { TokenRights } from "../acl/token-rights.ts";
import { changePath } from "../change/change.ts";
import { kvPrefix } from "../keys.ts";
import { Registry } from "../registry.ts";
import { RegistryWriter } from "../registry-writer.ts";
import type { KvPutOptions } from "../writes.ts";
import { groupLimits } from "./write-groups.ts";

interface Held {
  readonly txn: Txn;
  /** The keys that it writes. */
  readonly keys: readonly string[];
  pass(): Promise<void>;
  fail(error: FabricError): Promise<void>;
}

class HoldingStore extends MemoryStore {
  isHolding = false;
  readonly held: Held[] = [];

  override txn(txn: Txn): Promise<TxnResult> {
    if (!this.isHolding) return super.txn(txn);
    const { promise, resolve, reject } = Promise.withResolvers<TxnResult>();
    const keys = txn.success.flatMap((each) =>
      "key" in each && each.key.startsWith(kvPrefix) ? [each.key.slice(kvPrefix.length)] : [],
    );
    const pass = () => turn(resolve(super.txn(txn)));
    this.held.push({ txn, keys, pass, fail: (error) => turn(reject(error)) });
    return promise;
  }

  get sent(): readonly string[] {
    return this.held.map(({ keys }) => keys.join());
  }

  /** The last transaction that writes exactly these keys. */
  of(keys: string): Held {
    const held = this.held[this.sent.lastIndexOf(keys)];
    if (!held) throw new Error(`no transaction writes ${keys}; sent: ${this.sent.join(" | ")}`);
    return held;
  }

  /** Runs a write of another server, which is not held. */
  async meanwhile<T>(write: () => Promise<T>): Promise<T> {
    this.isHolding = false;
    const result = await write();
    this.isHolding = true;
    return result;
  }
}

async function open({ keys = ["a", "b", "c"], shared = true } = {}) {
  const clock = new ManualClock();
  const store = new HoldingStore({ clock });
  const registry = await Registry.open({ store, clock, datacenter: "dc1", shared });
  onTestFinished(() => registry.close());
  const writer = new RegistryWriter({ store, registry, clock });
  const other = new RegistryWriter({ store, registry, clock });
  for (const key of ["first", ...keys]) await other.kvPut(key, Buffer.from("old"));
  const put = (key: string, options?: KvPutOptions, value = "new") =>
    writer.kvPut(key, Buffer.from(value), options);
  const indexOf = (key: string) => registry.kv(key)?.modifyIndex ?? 0;
  const textOf = (key: string) => Buffer.from(registry.kv(key)?.value ?? []).toString();
  /** Puts a write in flight, so that later ones wait. */
  const occupy = () => {
    store.isHolding = true;
    void put("first");
  };
  return { clock, store, registry, writer, other, put, indexOf, textOf, occupy };
}

const numbered = (count: number) => Array.from({ length: count }, (_, at) => `k${at}`);

describe("writes over a shared store", () => {
  test("a lone write is sent at once, and writes that arrive meanwhile share the next transaction", async () => {
    const { store, registry, writer, put, indexOf, occupy } = await open();
    const created = registry.kv("a")?.createIndex;
    occupy();
    const writes = Promise.all([put("a"), put("b", { cas: indexOf("b") }), writer.kvDelete("c")]);
    expect(store.sent).toEqual(["first"]);
    await store.of("first").pass();
    await store.of("a,b,c").pass();
    const revision = indexOf("first") + 1;
    expect(await writes).toEqual(Array(3).fill({ revision, succeeded: true }));
    expect(["a", "b", "c"].map(indexOf)).toEqual([revision, revision, 0]);
    expect(registry.kv("a")?.createIndex).toBe(created);
    void put("a", {}, "again");
    expect(store.sent).toEqual(["first", "a,b,c", "a"]);
  });

  test("blocking queries and event streams see each write of a group, also when they resume inside it", async () => {
    const { store, registry, put, occupy } = await open();
    occupy();
    const writes = Promise.all([put("c"), put("a"), put("b")]);
    await store.of("first").pass();
    const { index } = registry;
    const woken: string[] = [];
    for (const key of ["a", "b", "c"]) {
      const changed = () => void woken.push(key);
      registry.park({ topic: { kind: "kv", key }, index, needsStore: false, changed, ended: () => {} });
    }
    await store.of("c,a,b").pass();
    await writes;
    expect(woken.sort()).toEqual(["a", "b", "c"]);
    const pathsAfter = (position: { revision: number; seen?: number }) =>
      registry
        .changesAfter(changePath.kv(""), position)
        .take()
        ?.changes.map(({ path }) => path);
    expect(pathsAfter({ revision: index })).toEqual(["a", "b", "c"].map(changePath.kv));
    expect(pathsAfter({ revision: index + 1, seen: 1 })).toEqual(["b", "c"].map(changePath.kv));
  });

  test("a write without effect keeps its ModifyIndex in a group", async () => {
    const { store, put, indexOf, occupy } = await open();
    const before = indexOf("a");
    occupy();
    const writes = Promise.all([put("a", {}, "old"), put("b")]);
    await store.of("first").pass();
    await store.of("b").pass();
    expect(await writes).toMatchObject([{ succeeded: true }, { succeeded: true }]);
    expect([indexOf("a"), store.held.length]).toEqual([before, 2]);
  });

  test("two writes of one key never share a transaction, so each raises its ModifyIndex", async () => {
    const { store, writer, put, textOf, occupy } = await open();
    occupy();
    const writes = Promise.all([put("a", {}, "1"), put("a", {}, "2"), put("b"), writer.kvDelete("b")]);
    expect(store.sent).toEqual(["first", "b"]);
    await store.of("first").pass();
    await store.of("a,b").pass();
    await store.of("a").pass();
    await store.of("b").pass();
    const [one, two] = await writes;
    expect([two.revision - one.revision, textOf("a"), textOf("b")]).toEqual([1, "2", ""]);
  });

  test("new keys do not wait, and each gets its own CreateIndex", async () => {
    const { store, registry, put, occupy } = await open();
    occupy();
    const writes = Promise.all([put("x"), put("y", { cas: 0 }), put("z")]);
    for (const key of ["x", "y", "z"]) await store.of(key).pass();
    await writes;
    expect(new Set(["x", "y", "z"].map((key) => registry.kv(key)?.createIndex)).size).toBe(3);
  });

  test("a key that is deleted while its write waits is created by a transaction of its own", async () => {
    const { store, other, put, occupy } = await open();
    occupy();
    const writes = Promise.all([put("a"), put("b"), put("c")]);
    await store.meanwhile(() => other.kvDelete("a"));
    store.isHolding = false;
    await store.of("first").pass();
    const [a, b, c] = await writes;
    expect([a.succeeded, a.revision === b.revision, b.revision === c.revision]).toEqual([true, false, true]);
  });

  test("locks, keys with a TTL or a history, and large values neither wait nor join a group", async () => {
    const { store, registry, other, put, occupy } = await open({ keys: ["lock", "ttl", "kept", "large"] });
    const { fabric: _, ...node } = nodeRecord("n1");
    await other.upsertNode(node);
    const session = await other.createSession({
      node: "n1",
      name: "",
      behavior: "release",
      lockDelayMs: 0,
      ttl: "",
      ttlMs: 0,
      nodeChecks: [],
      serviceChecks: [],
    });
    await other.kvPut("locked", Buffer.from("old"), { acquire: session });
    await other.kvPut("timed", Buffer.from("old"), { ttlMs: 5000 });
    await other.putHistoryRule({ prefix: "kept", versions: 4, ageMs: 1000 });
    occupy();
    void put("lock", { acquire: session });
    void put("ttl", { ttlMs: 5000 });
    for (const key of ["locked", "timed", "kept"]) void put(key);
    void put("large", {}, "v".repeat(groupLimits.groupWriteBytesMax));
    await turn();
    expect(store.sent.toSorted()).toEqual(["first", "kept", "large", "lock", "locked", "timed", "ttl"]);
    await store.of("kept").pass();
    expect(registry.history.versions("kept").at(-1)?.revision).toBe(registry.kv("kept")?.modifyIndex);
  });

  test("a comparison that fails in memory costs the group nothing", async () => {
    const { store, writer, put, indexOf, occupy } = await open({ keys: ["a", "b", "c", "d"] });
    occupy();
    const cas = indexOf("a") - 1;
    const writes = Promise.all([put("a", { cas }), writer.kvDelete("b", { cas }), put("c"), put("d")]);
    for (const keys of ["a", "b", "first", "c,d"]) await store.of(keys).pass();
    expect((await writes).map(({ succeeded }) => succeeded)).toEqual([false, false, true, true]);
  });

  test("if a comparison fails in the store, each write is repeated alone and gets its own result", async () => {
    const { store, other, put, indexOf, textOf, occupy } = await open();
    occupy();
    const writes = Promise.all([put("a", { cas: indexOf("a") }), put("b", { cas: indexOf("b") }), put("c")]);
    await store.of("first").pass();
    await store.meanwhile(() => other.kvPut("a", Buffer.from("theirs")));
    for (const keys of ["a,b,c", "a", "b", "c"]) await store.of(keys).pass();
    expect((await writes).map(({ succeeded }) => succeeded)).toEqual([false, true, true]);
    expect(["a", "b", "c"].map(textOf)).toEqual(["theirs", "new", "new"]);
  });

  test("a token is compared once per group, and its deletion stops only its own writes", async () => {
    const { clock, store, registry, put, textOf, occupy } = await open();
    const acl = new AclWriter({ store, registry, clock });
    const rights = new TokenRights(registry.acl, "dc1", "allow", clock);
    const spec = { ...noGrants, roles: [], local: false, description: "" };
    const revoked = await acl.createToken(spec);
    const valid = await acl.createToken(spec);
    const by = ({ secret }: { secret: string }) => ({ onlyIf: rights.of(secret).basis ?? [] });
    occupy();
    const writes = Promise.all([put("a", by(valid)), put("b", by(revoked)), put("c", by(valid))]);
    await store.of("first").pass();
    const compared = store.of("a,b,c").txn.compare?.filter(({ key }) => !key.startsWith(kvPrefix));
    expect(compared?.map(({ key }) => key)).toEqual(
      [valid, revoked].map(({ id }) => recordKey("tokens", id)),
    );
    await store.meanwhile(() => acl.deleteToken(revoked));
    for (const keys of ["a,b,c", "a", "b", "c"]) await store.of(keys).pass();
    expect((await writes).map(({ succeeded }) => succeeded)).toEqual([true, false, true]);
    expect(["a", "b", "c"].map(textOf)).toEqual(["new", "old", "new"]);
  });

  test.each(["STORE_AMBIGUOUS", "STORE_UNAVAILABLE"] as const)(
    "%s ends every write of the group, and none is repeated",
    async (code) => {
      const { store, put, occupy } = await open();
      occupy();
      const writes = Promise.allSettled([put("a"), put("b")]);
      await store.of("first").pass();
      void put("c");
      await store.of("a,b").fail(new FabricError(code, "write: no reply; try again"));
      expect(await writes).toMatchObject([{ reason: { code } }, { reason: { code } }]);
      expect(store.sent).toEqual(["first", "a,b", "c"]);
    },
  );

  test("if a full store refuses the group, a deletion still succeeds", async () => {
    const { store, writer, put, occupy } = await open();
    const full = new FabricError("STORE_LIMIT", "write: the store is full; delete keys");
    occupy();
    const writes = Promise.allSettled([put("a"), writer.kvDelete("b")]);
    await store.of("first").pass();
    await store.of("a,b").fail(full);
    await store.of("a").fail(full);
    await store.of("b").pass();
    expect(await writes).toMatchObject([{ reason: full }, { value: { succeeded: true } }]);
  });

  test.each([
    { until: "they have all returned", returning: ["a", "b"], waitMs: 0 },
    { until: "half of a round trip has passed", returning: ["a"], waitMs: 3 },
  ])("a group waits for the writers of the previous one until $until", async ({ returning, waitMs }) => {
    const { clock, store, put, occupy } = await open();
    occupy();
    void Promise.all([put("a"), put("b")]);
    await store.of("first").pass();
    void put("c");
    await clock.advance(6);
    await store.of("a,b").pass();
    expect(store.sent).toEqual(["first", "a,b"]);
    for (const key of returning) void put(key, {}, "again");
    await clock.advance(waitMs);
    expect(store.sent).toEqual(["first", "a,b", ["c", ...returning].join()]);
  });

  test("a lone write waits for no timer right after a slow group, or after another lone write", async () => {
    const { clock, store, put, occupy } = await open();
    occupy();
    void Promise.all([put("a"), put("b")]);
    await clock.advance(20);
    await store.of("first").pass();
    await clock.advance(20);
    await store.of("a,b").pass();
    void put("c");
    void put("a", {}, "again");
    await clock.advance(20);
    await store.of("c").pass();
    expect(store.sent).toEqual(["first", "a,b", "c", "a"]);
  });

  test("a transaction without a reply delays the next group briefly, and later writes not at all", async () => {
    const { clock, store, put, occupy } = await open();
    occupy();
    const writes = Promise.all([put("a"), put("b")]);
    await clock.advance(groupLimits.groupWaitMaxMs);
    await store.of("a,b").pass();
    await writes;
    void put("c");
    expect(store.sent).toEqual(["first", "a,b", "c"]);
  });

  test.each([
    { limit: "writes", value: "new", tokenRecords: 0, sizes: [64, 6] },
    { limit: "comparisons", value: "new", tokenRecords: 3, sizes: [30, 30, 10] },
    { limit: "bytes", value: "v".repeat(4000), tokenRecords: 0, sizes: [32, 32, 6] },
  ])(
    "a group that has reached its limit of $limit is sent at once",
    async ({ value, tokenRecords, sizes }) => {
      const keys = numbered(70);
      const { store, put, occupy } = await open({ keys });
      const basisOf = (key: string) =>
        numbered(tokenRecords).map((id) => ({ key: recordKey("policies", key + id), modRevision: 0 }));
      occupy();
      const writes = Promise.all(keys.map((key) => put(key, { onlyIf: basisOf(key) }, value)));
      expect(store.held.length).toBe(sizes.length);
      for (const held of store.held) await held.pass();
      expect(store.held.map(({ keys }) => keys.length)).toEqual([1, ...sizes]);
      expect((await writes).filter(({ succeeded }) => !succeeded)).toEqual([]);
    },
  );

  test("a restore between two groups is not overwritten by a ?cas= from before it", async () => {
    const { store, registry, put, indexOf, textOf, occupy } = await open();
    occupy();
    const writes = Promise.all([put("a", { cas: indexOf("a") }), put("b")]);
    await store.of("first").pass();
    await registry.applied(await store.replace({ replaces: ({ key }) => key === `${kvPrefix}a`, items: [] }));
    store.isHolding = false;
    await store.of("a,b").pass();
    expect((await writes).map(({ succeeded }) => succeeded)).toEqual([false, true]);
    expect(["a", "b"].map(textOf)).toEqual(["", "new"]);
  });
});

test("over an embedded store, every write keeps its own transaction", async () => {
  const { store, put, occupy } = await open({ shared: false });
  occupy();
  void put("a");
  void put("b");
  expect(store.sent).toEqual(["first", "a", "b"]);
});
