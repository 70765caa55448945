/** Each engine records the fabric's level as its format, which is all that a release without levels looks at. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import {
  levelItem,
  levelKey,
  levels,
  MovableStore,
  type OpenOptions,
  openStore,
  SqliteStore,
  type Store,
} from "../../store/index.ts";
import { type ConsulApiServer, consulApiServer } from "../lab/consul-api-server.ts";
import { EtcdCluster } from "../lab/etcd-cluster.ts";
import { keys, put, write } from "./store-subject.ts";

let etcd: EtcdCluster;
let consul: ConsulApiServer;
let folder: string;
let stores = 0;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), "heddle-level-"));
  [etcd, consul] = await Promise.all([
    EtcdCluster.start({ flags: ["--unsafe-no-fsync"] }),
    consulApiServer(),
  ]);
});

afterAll(async () => {
  await Promise.all([etcd?.dispose(), consul?.dispose()]);
  rmSync(folder, { recursive: true });
});

const etcdSpec = () => `etcd:${etcd.addresses.map((address) => `http://${address}`).join()}`;
const etcdFormat = (prefix: string) =>
  JSON.parse(etcd.ctl(["get", `${prefix}store`, "--print-value-only"])).format;

/** `format` reads the number of a closed store. */
const engines = {
  sqlite: (name: string) => ({
    spec: `sqlite:${join(folder, name)}`,
    async format() {
      using file = new DatabaseSync(join(folder, name));
      return file.prepare("PRAGMA user_version").get()?.["user_version"];
    },
  }),
  etcd: (name: string) => ({ spec: etcdSpec(), format: async () => etcdFormat(`${name}/`) }),
  consul: (name: string) => ({
    spec: `consul:http://${consul.address}`,
    format: async () => JSON.parse((await consul.client.kv.get(`${name}/store`))?.Value ?? "").format,
  }),
};

function place(engine: keyof typeof engines) {
  const name = `level-${stores++}`;
  const { spec, format } = engines[engine](name);
  async function open(options: OpenOptions = {}): Promise<Store> {
    const store = await openStore(spec, { access: { prefix: `${name}/` }, ...options });
    onTestFinished(() => store.close());
    return store;
  }
  return { open, format };
}

async function raise(store: Store, level: number): Promise<void> {
  await store.seal?.(level);
  await write(store, { op: "put", ...levelItem(level) });
}

describe.each(["sqlite", "etcd", "consul"] as const)("%s", (engine) => {
  test("has format 1 without a level, and the level as its format afterwards", async () => {
    const { open, format } = place(engine);
    await (await open()).close();
    expect(await format()).toBe(1);
    const store = await open();
    await raise(store, levels.own);
    await store.close();
    expect(await format()).toBe(levels.own);
    const again = await open();
    expect([again.id, await keys(again)]).toEqual([store.id, [levelKey]]);
  });

  test("keeps its format when it gets a new id", async () => {
    const { open, format } = place(engine);
    const store = await open();
    await raise(store, levels.own);
    await store.close();
    const renamed = await open({ rollback: { isKnown: true, marks: () => [] } });
    await renamed.close();
    expect(renamed.id).not.toBe(store.id);
    expect(await format()).toBe(levels.own);
  });

  test("returns to format 1 with content that has no level", async () => {
    const { open, format } = place(engine);
    const store = await open();
    await raise(store, levels.own);
    await store.seal?.(levels.previous);
    await store.replace({ items: [], replaces: () => true });
    await store.close();
    expect(await format()).toBe(1);
  });
});

test("a store in etcd is refused and left unchanged after a later release has raised its level", async () => {
  const prefix = `level-${stores++}/`;
  await (await etcd.open(prefix)).close();
  const record = JSON.parse(etcd.ctl(["get", `${prefix}store`, "--print-value-only"]));
  etcd.ctl(["put", `${prefix}store`, JSON.stringify({ ...record, format: levels.own + 1 })]);
  await expect(etcd.open(prefix)).rejects.toMatchObject({ code: "STORE_SCHEMA_NEWER" });
  expect(etcdFormat(prefix)).toBe(levels.own + 1);
});

test.each(["etcd", "consul"] as const)(
  "the other servers on %s take a seal for no rollback",
  async (engine) => {
    const { open } = place(engine);
    const onClosed = vi.fn();
    const store = await open();
    const other = await open({ rollback: { marks: () => [], onClosed } });
    await write(other, put("before", "1"));
    await Promise.all([raise(store, levels.own), write(other, put("during", "1"))]);
    await write(other, put("later", "1"));
    expect(await keys(other)).toEqual(["before", "during", "later", levelKey]);
    expect((await open()).id).toBe(store.id);
    expect(onClosed).not.toHaveBeenCalled();
  },
);

test.each([
  [levels.previous, 2],
  [levels.own, levels.own],
])("an embedded store of level %i has format %i after its move to etcd", async (level, format) => {
  const name = `level-${stores++}`;
  const store = new MovableStore(await SqliteStore.open(join(folder, name)));
  onTestFinished(() => store.close());
  await raise(store, level);
  await store.moveTo({ spec: etcdSpec(), access: { prefix: `${name}/` } });
  expect(etcdFormat(`${name}/`)).toBe(format);
  await raise(store, levels.own);
  expect(etcdFormat(`${name}/`)).toBe(levels.own);
});
