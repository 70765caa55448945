/** Sizes in etcd: its quota limits the writes of this store like those of any other client, and no range is too large. */
import { afterEach, expect, test } from "vitest";
import { put, write } from "../../test/contract/store-subject.ts";
import { EtcdCluster } from "../../test/lab/etcd-cluster.ts";

const mib = 1024 * 1024;
let etcd: EtcdCluster;

afterEach(() => etcd?.dispose());

test("a range that is larger than a reply is read in several", async () => {
  etcd = await EtcdCluster.start({ size: 1 });
  const store = await etcd.open("heddle/", { etcdLimits: { pageBytesMax: mib, answerBytesMax: mib } });
  for (let index = 0; index < 8; index++) await write(store, put(`k/${index}`, "x".repeat(mib / 4)));
  expect((await store.range("k/")).items).toHaveLength(8);
  await expect(write(store, { op: "range", prefix: "k/" })).rejects.toThrow("read fewer keys");
  await store.close();
});

test("a transaction above etcd's quota is refused, while reads and deletes still work", async () => {
  etcd = await EtcdCluster.start({ size: 1, flags: [`--quota-backend-bytes=${4 * mib}`] });
  const store = await etcd.open("heddle/");
  const fill = async () => {
    for (let index = 0; index < 40; index++) await write(store, put(`k/${index}`, "x".repeat(mib / 2)));
  };
  await expect(fill()).rejects.toMatchObject({ code: "STORE_LIMIT" });
  expect((await store.range("k/", { limit: 1 })).items).toHaveLength(1);
  await write(store, { op: "deletePrefix", prefix: "k/" });
  expect((await store.range("k/")).items).toEqual([]);
  await store.close();
});
