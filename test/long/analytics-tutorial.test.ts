/** The tutorial for Spark on HDFS works as it is written, with the real HDFS. */
import { basename, join } from "node:path";
import { expect, test } from "vitest";
import { run } from "../lab/command.ts";
import type { PackagedHost } from "../lab/packaged-hosts.ts";
import { installAnalytics } from "../manual/analytics-programs.ts";
import { type Interlude, Reader } from "../manual/reader.ts";

/** The file `/numbers` has this many blocks. Those of the results are small. */
const blockCount = 22;

/** Returns the block of each copy on the machine's disk. Neither HDFS nor Heddle is asked. */
function blocksOn({ root }: PackagedHost): string[] {
  const found = run(["find", join(root, "var/lib/docker/volumes"), "-name", "blk_*", "-size", "+100k"]);
  return found.split("\n").flatMap((path) => basename(path) || []);
}

const hasCopiesOnTwoHosts: Interlude = async (machine) => {
  const [first = [], second = [], third = []] = ["host1", "host2", "host3"].map(machine).map(blocksOn);
  expect(new Set(third).size).toBe(blockCount);
  expect([...first, ...second].toSorted()).toEqual(third.toSorted());
};

const hasCopiedLostBlocks: Interlude = async (machine) => {
  for (const name of ["host1", "host2"]) expect(blocksOn(machine(name))).toHaveLength(blockCount);
};

test("the commands of analytics.md print what it shows, and no block has both copies on one host", () => {
  const before = { "Lose a host": hasCopiesOnTwoHosts, "MPI and Ceph": hasCopiedLostBlocks };
  return new Reader().follow([{ path: "tutorials/analytics.md", before }], installAnalytics);
}, 1_800_000);
