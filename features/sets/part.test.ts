import { expect, test, vi } from "vitest";
import { FabricError } from "../../base/errors/index.ts";
import { declaredFabric } from "../../test/fixtures/declared-fabric.ts";

const declaration = { set: "app", keys: { a: '"leaving":[', b: "2" } };

test("the status and the list show an interrupted apply before any server has compared the set", async () => {
  const fabric = await declaredFabric();
  vi.spyOn(fabric.writer, "txn").mockRejectedValueOnce(new FabricError("STORE_CLOSED", "killed"));
  await expect(fabric.apply(declaration)).rejects.toThrow("killed");
  const problem = "its apply is in progress or was interrupted";
  expect(await fabric.sets.list()).toMatchObject([{ problem }]);
  await expect
    .poll(fabric.status)
    .toMatchObject({ state: "degraded", problems: [{ summary: `set app: ${problem}` }] });
  await fabric.restorer.check();
  expect(await fabric.sets.list()).toMatchObject([{ problem: "its apply did not finish; repeat it" }]);
  await fabric.apply(declaration);
  await expect.poll(fabric.status).toMatchObject({ state: "ok", summary: "1 set as declared" });
});

test("a set is not as declared while its members are being restored", async () => {
  const fabric = await declaredFabric();
  await fabric.apply(declaration);
  for (const key of ["a", "b"]) await fabric.writer.kvDelete(key);
  const { txn } = fabric.writer;
  const seen: unknown[] = [];
  vi.spyOn(fabric.writer, "txn").mockImplementation(async (...input) => {
    seen.push((await fabric.sets.list())[0]?.problem);
    return txn.apply(fabric.writer, input);
  });
  await fabric.restorer.check();
  expect(seen).toEqual(["restoring 2 members"]);
  expect((await fabric.sets.list())[0]).not.toHaveProperty("problem");
});
