import { expect, test } from "vitest";
import { FabricError } from "../../base/errors/index.ts";
import { MemoryKernel } from "../../test/fakes/kernel/index.ts";
import { canonicalTable } from "../../test/fixtures/nft-objects.ts";
import { OwnTable } from "../reconcile/own-table.ts";
import { coreTables } from "../tables/index.ts";
import { fixedRefusals, refusalChains, refusalMark } from "./refusals.ts";
import { sourceTable } from "./source-table.ts";
import { accept, place, rule } from "./syntax.ts";

const table = [{ table: { family: "inet", name: "heddle" } }, ...refusalChains()];

test("the counts and samples of a table are no damage, but a verdict among them is", () => {
  const counts = { set: { ...place, name: "record_counts", type: "mark", elem: [{ elem: { val: 5 } }] } };
  expect(canonicalTable([...table, counts, rule("record", { log: { group: 7272 } })])).toBe(
    canonicalTable(table),
  );
  expect(canonicalTable([...table, rule("record", accept)])).not.toBe(canonicalTable(table));
});

test("each fixed cause has a mark of its own, which stays the same between releases", () => {
  expect(fixedRefusals().size).toBe(sourceTable.length + 23);
  expect(refusalMark("isolated")).toBe(1_475_778_491);
});

test("a kernel that cannot record gets the table anyway, and records once it can", async () => {
  const kernel = new MemoryKernel();
  const apply = kernel.nftApply.bind(kernel);
  kernel.nftApply = async (commands) => {
    if (typeof commands === "string") throw new FabricError("KERNEL_NFT_REFUSED", "no nft_log");
    await apply(commands);
  };
  const own = new OwnTable(kernel, coreTables.packets);
  const pass = async () => [...(await own.refresh()), ...(await own.load(own.design({}, () => table)))];
  expect(await pass()).toEqual([]);
  expect([own.exists, own.recordingProblem?.message]).toEqual([true, "no nft_log"]);
  kernel.nftApply = apply;
  await pass();
  expect(own.recordingProblem).toBeUndefined();
});
