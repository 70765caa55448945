/** Another server may begin a move at any moment, so the store decides whether a tenant can be added. */
import { expect, test, vi } from "vitest";
import { declaredFabric, rootToken } from "../../../test/fixtures/declared-fabric.ts";
import { readMove, writeMove } from "./move-record.ts";

test("no tenant is added after a move has begun between its check and its write", async () => {
  const { handle, store, registry } = await declaredFabric({ acl: "deny", aclInitialToken: rootToken });
  const txn = store.txn.bind(store);
  vi.spyOn(store, "txn").mockImplementation(async (request) => {
    if (request.success.some((each) => each.op === "put" && each.key.endsWith("/lab")))
      await writeMove(store, await readMove(store), {});
    return txn(request);
  });
  const { body } = await handle({
    method: "POST",
    target: "/v1/heddle/tenants",
    headers: { "x-consul-token": rootToken },
    body: Buffer.from(JSON.stringify({ name: "lab" })),
  });
  expect(String(body)).toContain("the move from Consul is not finished");
  await registry.barrier();
  expect([...registry.acl.tenants.keys()]).toEqual([]);
});
