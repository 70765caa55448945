import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { policyBytesMax } from "../../policy/index.ts";
import { networkPoliciesPrefix } from "../../registry/index.ts";
import { writePolicyChange } from "../../registry/policy/policy-change.ts";
import { EtcdCluster } from "../lab/etcd-cluster.ts";
import { storeContract } from "./store.ts";

let cluster: EtcdCluster;
let stores = 0;

beforeAll(async () => {
  // A leader that waits for a slow disk is replaced, which makes writes ambiguous. No member is restarted here.
  cluster = await EtcdCluster.start({ flags: ["--unsafe-no-fsync"] });
});

afterAll(() => cluster?.dispose());

storeContract(
  "etcd",
  async (limits = {}) => {
    const prefix = `contract-${stores++}/`;
    const store = await cluster.open(prefix, { limits });
    return {
      store,
      nowMs: () => performance.now(),
      elapse: (ms) => new Promise((resolve) => setTimeout(resolve, ms)),
      dispose: async () => {
        await store.close();
        cluster.ctl(["del", "--prefix", prefix]);
      },
    };
  },
  { boundsTotal: false },
);

test("policies of the maximum size fit into etcd's default request, alone and staged", async () => {
  const store = await cluster.open("large-policies/");
  onTestFinished(() => store.close());
  const value = Buffer.alloc(policyBytesMax, "1");
  const put = (name: string) => ({ op: "put", key: `${networkPoliciesPrefix}shop/${name}`, value }) as const;
  await writePolicyChange(store, { writes: [put("a")] });
  await writePolicyChange(store, { writes: ["a", "b", "c"].map(put) });
  const { items } = await store.range(networkPoliciesPrefix);
  expect(items.map((item) => item.value.length)).toEqual(Array(3).fill(policyBytesMax));
});

test("a large transaction needs a higher --max-txn-ops, and its refusal names that option", async () => {
  const keys = Array.from({ length: 128 }, (_, at) => `k${at}`);
  const txn = {
    compare: keys.map((key) => ({ key, exists: false })),
    success: [...keys, ...keys].map((key) => ({ op: "put", key, value: Buffer.from("1") }) as const),
    mayBeLarge: true,
  } as const;
  const plain = await cluster.open("large-txn/");
  await expect(plain.txn(txn)).rejects.toMatchObject({
    code: "STORE_LIMIT",
    message: expect.stringContaining("--max-txn-ops"),
  });
  expect((await plain.range("k")).items).toEqual([]);
  await plain.close();
  await cluster.dispose();
  cluster = await EtcdCluster.start({ size: 1, flags: ["--unsafe-no-fsync", "--max-txn-ops=2049"] });
  const store = await cluster.open("large-txn/");
  expect((await store.txn(txn).finally(() => store.close())).succeeded).toBe(true);
});
