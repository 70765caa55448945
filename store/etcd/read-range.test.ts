import { create } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { OversizedReply } from "./call-failure.ts";
import type { Cluster } from "./cluster.ts";
import { Keyspace } from "./keyspace.ts";
import { etcdLimits } from "./limits.ts";
import { type RangeRequest, RangeResponseSchema } from "./proto/gen/etcd_pb.ts";
import { readRange } from "./read-range.ts";

const space = new Keyspace("heddle/");
const limits = { ...etcdLimits, firstPageItems: 4, pageBytes: 2000, pageBytesMax: 5000 };

/** Returns the number of keys that each request asked for. */
async function pagesFor(sizes: readonly number[]): Promise<readonly number[]> {
  const keys = sizes.map((_, at) => `k${String(at).padStart(3, "0")}`);
  const all = keys.map((key, at) => ({ key: space.key(key), value: new Uint8Array(sizes[at] ?? 0) }));
  const counts: number[] = [];
  const call = async (_: unknown, { key, limit }: RangeRequest) => {
    counts.push(Number(limit));
    const rest = all.filter((kv) => Buffer.compare(kv.key, key) >= 0);
    const kvs = rest.slice(0, Number(limit));
    if (kvs.reduce((sum, { value }) => sum + value.length, 0) > limits.pageBytesMax)
      throw new OversizedReply(limits.pageBytesMax).refusal("read");
    return create(RangeResponseSchema, { header: { revision: 7n }, kvs, more: rest.length > kvs.length });
  };
  const cluster = { call: call as Cluster["call"] };
  const { items } = await readRange({ cluster, space, etcdLimits: limits }, "", {}, "read");
  expect(items.map(({ key }) => key)).toEqual(keys);
  return counts;
}

test("readRange() reads large values in short pages, and small ones in long pages", async () => {
  expect(await pagesFor(Array(8).fill(1000))).toEqual([4, 2, 2]);
  expect(await pagesFor(Array(100).fill(4))).toEqual([4, 100]);
});

test("readRange() reads a shorter page when large values follow small ones", async () => {
  expect(await pagesFor([4, 4, 4, 4, ...Array(6).fill(1000)])).toEqual([4, 100, 4, 2]);
});

test("readRange() fails for a single value above the limit of a page", async () => {
  await expect(pagesFor([6000])).rejects.toMatchObject({ code: "STORE_LIMIT" });
});
