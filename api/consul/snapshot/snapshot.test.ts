/** Snapshots over HTTP: what they restore, what they leave unchanged, and that a damaged one has no effect. */
import { randomBytes } from "node:crypto";
import { gunzipSync, gzipSync } from "node:zlib";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { historyAgeDefaultMs } from "../../../registry/index.ts";
import { MemoryStore } from "../../../store/index.ts";
import { type Api, startApi } from "../../../test/fixtures/api.ts";
import { EventReader } from "../../../test/fixtures/events.ts";
import { packForConsul, packSnapshot, unpackSnapshot } from "./archive.ts";

async function* parts(bytes: Uint8Array, size = 1000) {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

async function bytesOf(stream: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of stream) chunks.push(chunk);
  return Buffer.concat(chunks);
}

async function save({ client }: Api, query = "?format=consul"): Promise<Buffer> {
  const { status, body, headers } = await client.exchange("GET", `/v1/snapshot${query}`);
  expect(status).toBe(200);
  expect(Number(headers["x-consul-index"])).toBeGreaterThan(0);
  return body;
}

const restore = ({ client }: Api, archive: Uint8Array) => client.exchange("PUT", "/v1/snapshot", archive);

const outside = { Node: "printer", Address: "192.0.2.9", Service: { Service: "print", Port: 9100 } };

describe("a snapshot", () => {
  test("restores the data that users wrote, and leaves the agents' registrations unchanged", async () => {
    const api = await startApi();
    const { writer, client, registry, consul } = api;
    await writer.kvPut("a", Buffer.from("1"), { flags: 7n });
    await writer.kvPut("brief", Buffer.from("x"), { ttlMs: 3_600_000 });
    await writer.putHistoryRule({ prefix: "a", versions: 3, ageMs: historyAgeDefaultMs });
    await client.json("PUT", "/v1/catalog/register", outside);
    await client.json("POST", "/v1/query", { Name: "q", Service: { Service: "web" } });
    await consul.agent.service.register({ id: "w", name: "web", port: 1 } as never);
    const archive = await save(api);

    await writer.kvPut("a", Buffer.from("2"));
    await writer.kvPut("later", Buffer.from("3"));
    await client.exchange("PUT", "/v1/catalog/deregister", JSON.stringify({ Node: "printer" }));
    await client.json("PUT", "/v1/catalog/register", { Node: "scanner", Address: "192.0.2.10" });
    for (const { id } of registry.queries()) await writer.deleteQuery(id);
    await consul.agent.service.register({ id: "w2", name: "web", port: 2 } as never);
    const before = registry.index;

    expect((await restore(api, archive)).status).toBe(200);
    expect(registry.kvKeys("")).toEqual(["a"]);
    expect(registry.kv("a")).toMatchObject({ flags: 7n, modifyIndex: before + 1 });
    expect(registry.nodes().map(({ name }) => name)).toEqual(["n1", "printer"]);
    expect(registry.service("print")).toHaveLength(1);
    expect(registry.service("web").map(({ service }) => service.id)).toEqual(["w", "w2"]);
    expect(registry.isLive("n1")).toBe(true);
    expect(registry.queries().map(({ name }) => name)).toEqual(["q"]);
    expect(registry.history.rules()).toHaveLength(1);
    expect(registry.history.versions("a")).toEqual([]);
    // The name is taken, and is available again when the query is deleted.
    await expect(
      client.json("POST", "/v1/query", { Name: "q", Service: { Service: "x" } }),
    ).rejects.toThrow();
  });

  test.each(["?format=consul", "?format=lines"])(
    "survives a restart, and moves to another store %s",
    async (query) => {
      const api = await startApi();
      const value = Buffer.from(Uint8Array.from({ length: 256 }, (_, at) => at));
      for (const key of ["x", "ü/…", "empty"])
        await api.writer.kvPut(key, key === "empty" ? Buffer.alloc(0) : value);
      const archive = await save(api, query);
      const store = new MemoryStore();
      const other = await startApi({ store });
      expect((await restore(other, archive)).status).toBe(200);
      const again = await startApi({ store });
      for (const { registry } of [other, again])
        expect(registry.kvList("").map((entry) => [entry.key, Buffer.from(entry.value)])).toEqual(
          api.registry.kvList("").map((entry) => [entry.key, Buffer.from(entry.value)]),
        );
    },
  );

  test("is restored in one revision, and wakes only readers of changed entries", async () => {
    const api = await startApi();
    for (let i = 0; i < 300; i++) await api.writer.kvPut(`k/${i}`, Buffer.from("old"));
    const archive = await save(api);
    const { modifyIndex: untouched } = api.registry.kv("k/299") ?? { modifyIndex: 0 };
    for (let i = 0; i < 250; i++) await api.writer.kvPut(`k/${i}`, Buffer.from("new"));
    const seen = new Set<string>();
    const stop = api.registry.onChange(() => {
      const values = new Set(
        api.registry
          .kvList("k/")
          .slice(0, 100)
          .map(({ value }) => Buffer.from(value).toString()),
      );
      seen.add([...values].join());
    });
    const reader = await EventReader.open(api.http.port, "/v1/heddle/watch/kv/k/?since=now");
    await restore(api, archive);
    stop();
    expect(api.registry.kvList("k/").every(({ value }) => Buffer.from(value).toString() === "old")).toBe(
      true,
    );
    expect(api.registry.kv("k/299")?.modifyIndex).toBe(untouched);
    const revisions = new Set<unknown>();
    for (let i = 0; i < 250; i++) revisions.add((await reader.next())?.data["revision"]);
    expect([...revisions]).toEqual([api.registry.index]);
    reader.close();
  });

  test("that is damaged anywhere changes nothing and causes a clear error", async () => {
    const api = await startApi();
    for (let i = 0; i < 50; i++) await api.writer.kvPut(`k/${i}`, Buffer.from(`value ${i}`));
    const archive = await save(api);
    await api.writer.kvPut("now", Buffer.from("1"));
    const { index } = api.registry;
    const text = gunzipSync(await save(api, "?format=lines")).toString();
    const damaged = [
      Buffer.from("not an archive"),
      Buffer.alloc(0),
      archive.subarray(0, archive.length - 20),
      archive.subarray(0, 100),
      gzipSync(text.replace("k/7", "k/8")),
      gzipSync(text.split("\n").slice(0, 30).join("\n")),
      gzipSync(text.split("\n").toSpliced(5, 1).join("\n")),
      gzipSync(text.replace('"version":1', '"version":2')),
    ];
    for (const each of damaged) {
      const { status, body } = await restore(api, each);
      expect(status, body.toString()).toBe(400);
      expect(body.toString()).toContain("Nothing was changed");
    }
    expect(api.registry.index).toBe(index);
  });

  test.each([
    ["an address claim", "ipam/blocks/default/10.0.0.0_26", Buffer.from("{}")],
    ["a live mark", "live/n1", Buffer.alloc(0)],
    ["a damaged key", "kv/a", Buffer.from("x")],
    ["a node of the fabric", "catalog/nodes/n1", undefined],
  ])("with %s is rejected as a whole", async (_, key, value) => {
    const api = await startApi();
    const { index } = api.registry;
    const stored = (await api.store.range(key)).items[0]?.value;
    const head = { datacenter: "dc1", revision: 1, at: new Date(0).toISOString() };
    const archive = await bytesOf(packSnapshot(head, [{ key, value: value ?? stored ?? Buffer.alloc(0) }]));
    const { status, body } = await restore(api, archive);
    expect([status, body.toString()]).toEqual([400, expect.stringContaining("nothing was changed")]);
    expect(api.registry.index).toBe(index);
  });
});

describe.each([packSnapshot, packForConsul])("an archive of %o", (pack) => {
  const record = fc.record({ key: fc.string({ minLength: 1 }), value: fc.uint8Array() });
  const head = { datacenter: "dc1", revision: 5, at: new Date(0).toISOString() };

  test("unpacks to the packed records, however the data is split", async () => {
    await fc.assert(
      fc.property(fc.array(record), fc.integer({ min: 1, max: 200 }), async (records, size) => {
        const packed = await bytesOf(pack(head, records));
        const unpacked = await unpackSnapshot(parts(packed, size));
        expect(unpacked.head).toEqual({ heddle: "snapshot", version: 1, ...head });
        expect(unpacked.records.map(({ key, value }) => [key, [...value]])).toEqual(
          records.map(({ key, value }) => [key, [...value]]),
        );
      }),
    );
  });

  test("with any modified byte is rejected, or unpacks to the same records", async () => {
    const records = [{ key: "kv/a", value: Buffer.from("value") }];
    const packed = await bytesOf(pack(head, records));
    await fc.assert(
      fc.property(fc.nat(packed.length - 1), fc.integer({ min: 1, max: 255 }), async (at, flip) => {
        const changed = Buffer.from(packed);
        changed[at] = (changed[at] ?? 0) ^ flip;
        const result = await unpackSnapshot(parts(changed)).catch((error: { code?: string }) => error.code);
        if (typeof result === "string") expect(result).toBe("API_SNAPSHOT_DAMAGED");
        else expect(result).toMatchObject({ records: [{ key: "kv/a", value: Buffer.from("value") }] });
      }),
    );
  });

  test("is also read after gzip or gunzip", async () => {
    const packed = await bytesOf(pack(head, [{ key: "kv/a", value: Buffer.from("value") }]));
    for (const changed of [gzipSync(packed), gunzipSync(packed)])
      expect(await unpackSnapshot(parts(changed, 1))).toMatchObject({ records: [{ key: "kv/a" }] });
  });

  test("that is too large for one pass and for the memory of the spool is read completely", async () => {
    const records = Array.from({ length: 18 }, (_, n) => ({ key: `kv/${n}`, value: randomBytes(1024 ** 2) }));
    const read = (await unpackSnapshot(pack(head, records))).records;
    expect(read.map(({ key }) => key)).toEqual(records.map(({ key }) => key));
    expect(read.every(({ value }, n) => records[n]?.value.equals(value))).toBe(true);
  }, 90_000);

  test("is read from a disk that has zeros and older data behind it", async () => {
    const packed = await bytesOf(pack(head, [{ key: "kv/a", value: Buffer.from("value") }]));
    const disk = Buffer.concat([packed, Buffer.alloc(512), packed.subarray(20)]);
    for (const size of [packed.length, disk.length])
      expect(await unpackSnapshot(parts(disk, size))).toMatchObject({ records: [{ key: "kv/a" }] });
  });

  test("with an endless record or an endless tail is rejected early", async () => {
    const text = gunzipSync(await bytesOf(pack(head, [{ key: "kv/a", value: Buffer.alloc(5 * 1024 ** 2) }])));
    const whole = gunzipSync(await bytesOf(pack(head, [])));
    for (const start of [text.subarray(0, 4096), whole]) {
      let sent = 0;
      async function* endless() {
        yield start;
        for (; sent < 1000; sent++) yield Buffer.alloc(65_536);
      }
      await expect(unpackSnapshot(endless())).rejects.toMatchObject({ code: "API_SNAPSHOT_DAMAGED" });
      expect(sent).toBeLessThan(40);
    }
  });

  test("that unpacks to more than the limit is rejected early", async () => {
    const bomb = gzipSync(Buffer.alloc(5_000_000, "{"));
    for (const archive of [bomb, gzipSync(bomb)])
      await expect(unpackSnapshot(parts(archive), 1_000_000)).rejects.toMatchObject({
        code: "API_SNAPSHOT_DAMAGED",
        details: { limit: "snapshotBytesMax" },
      });
  });
});
