/** Consul's container, checked with GNU tar and sha256sum. */
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { get } from "node:http";
import { join } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { setImmediate } from "node:timers/promises";
import { gunzipSync, gzipSync } from "node:zlib";
import { decodeMulti } from "@msgpack/msgpack";
import { expect, test } from "vitest";
import { startApi } from "../../../test/fixtures/api.ts";
import { testDirectory } from "../../../test/fixtures/directory.ts";
import { packForConsul, unpackSnapshot } from "./archive.ts";

const about = { datacenter: "dc1", revision: 5, at: new Date(0).toISOString() };
const value = Buffer.from("value");
const records = [{ key: "kv/a", value }];

test("has Consul's three entries, and a version that Consul refuses to restore", async () => {
  const cwd = testDirectory();
  const names = execFileSync("tar", ["xzv"], { cwd, input: await buffer(packForConsul(about, records)) });
  expect(String(names)).toBe("meta.json\nstate.bin\nSHA256SUMS\n");
  expect(String(execFileSync("sha256sum", ["meta.json", "state.bin"], { cwd }))).toBe(
    readFileSync(join(cwd, "SHA256SUMS"), "utf8"),
  );
  const state = readFileSync(join(cwd, "state.bin"));
  expect(JSON.parse(readFileSync(join(cwd, "meta.json"), "utf8"))).toMatchObject({
    Version: 1000,
    Index: 5,
    Size: state.length,
  });
  expect([...decodeMulti(state)]).toEqual([{ LastIndex: 5 }, 2, { Key: "a", Value: value }]);
});

test("refuses a large archive of Consul itself and explains how to migrate", async () => {
  const cwd = testDirectory();
  writeFileSync(join(cwd, "meta.json"), '{"Version":1,"ID":"2-16-1","Index":16,"Term":2}');
  writeFileSync(join(cwd, "state.bin"), randomBytes(10_000_000));
  execFileSync("tar", ["czf", "snap", "meta.json", "state.bin"], { cwd });
  const { status, body } = await (await startApi()).client.exchange(
    "PUT",
    "/v1/snapshot",
    readFileSync(join(cwd, "snap")),
  );
  expect([status, String(body)]).toEqual([400, expect.stringContaining("consul kv export")]);
});

test("rejects modified, truncated and oversized content", async () => {
  const packed = await buffer(packForConsul(about, records));
  const tar = gunzipSync(packed).toString("latin1");
  const cuts = [100, 600, 1024, 1550, 2048, 2600].map((length) => tar.slice(0, length));
  const changed = [tar.replace("value", "other"), tar.replace("dc1", "dc2"), ...cuts];
  const damage = { code: "API_SNAPSHOT_DAMAGED" };
  for (const archive of [
    ...changed.map((text) => gzipSync(Buffer.from(text, "latin1"))),
    packed.subarray(0, -4),
  ])
    await expect(unpackSnapshot(Readable.from([archive]))).rejects.toMatchObject(damage);
  await expect(unpackSnapshot(Readable.from([packed]), 2000)).rejects.toMatchObject(damage);
});

test("encodes only as fast as the client reads, and stops when it leaves", async () => {
  const total = 1000;
  const noise = randomBytes(64 * 1024);
  let encoded = 0;
  let open = 0;
  function* many() {
    open++;
    try {
      for (encoded = 0; encoded < total; encoded++) yield { key: "kv/a", value: noise };
    } finally {
      open--;
    }
  }
  let bytes = 0;
  for await (const part of packForConsul(about, { [Symbol.iterator]: many })) {
    await setImmediate();
    bytes += part.length;
    if (bytes > 20 * noise.length) break;
  }
  await expect.poll(() => open).toBe(0);
  expect(encoded).toBeLessThan(total / 4);
});

test.each([
  ["", "meta.json"],
  ["?format=lines", '{"heddle"'],
])("GET /v1/snapshot%s returns an archive that begins with %s", async (query, start) => {
  const { http } = await startApi();
  const [response] = await once(get(`http://127.0.0.1:${http.port}/v1/snapshot${query}`), "response");
  expect(gunzipSync(await buffer(response)).toString("latin1", 0, start.length)).toBe(start);
});

test("restores a file that release 0.2 saved", async () => {
  const { client } = await startApi();
  const archive = readFileSync(join(import.meta.dirname, "../../../test/fixtures/release-0.2.snap.gz"));
  await client.send("PUT", "/v1/snapshot", archive);
  expect(String(await client.kvGet("shop/colour"))).toBe("green");
});
