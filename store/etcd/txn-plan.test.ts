import { expect, test } from "vitest";
import { Keyspace } from "./keyspace.ts";
import { planTxn } from "./txn-plan.ts";

test("a transaction that only compares has a linearizable read, which is no result", () => {
  const { request, answer } = planTxn(new Keyspace("heddle/"), {
    compare: [{ key: "k", exists: true }],
    success: [],
  });
  expect(request.success).toMatchObject([
    { request: { case: "requestRange", value: { serializable: false } } },
  ]);
  expect(answer(true, [], 1)).toEqual([]);
});

test("a transaction that writes a key twice first reads that key, and then writes it once", () => {
  const put = { op: "put", key: "k", value: new Uint8Array() } as const;
  const { request } = planTxn(new Keyspace("heddle/"), { success: [put, put] });
  expect(request.success?.map((each) => each.request?.case)).toEqual(["requestRange", "requestPut"]);
});
