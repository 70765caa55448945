import { expect, test } from "vitest";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { observationLimits } from "../../process/limits.ts";
import { conntrackFinding, NeighbourTables } from "./kernel-tables.ts";

test.each([
  [899, 1000, undefined],
  [900, 1000, false],
  [1000, 1000, true],
  [1000, 0, undefined],
])("conntrackFinding() with %i of %i entries says that the table is full: %s", (used, max, isFull) => {
  const read = (path: string) => `${path.endsWith("_max") ? max : used}\n`;
  const code = conntrackFinding({ read })?.code;
  expect(code && code === "conntrack-full").toBe(isFull);
});

test("a neighbour table is a finding while Linux evicts or refuses entries, not for permanent ones", async () => {
  const table = { entries: 2000, collections: 7, refusals: 3 };
  const read = (path: string) => {
    if (path.endsWith("ipv4/neigh/default/gc_thresh3")) return "1024\n";
    if (!path.endsWith("arp_cache")) return undefined;
    const line = `${Object.values(table).map((value) => value.toString(16).padStart(8, "0"))}`.replaceAll(
      ",",
      " ",
    );
    return `entries  forced_gc_runs table_fulls\n${line}\n${line}\n`;
  };
  const clock = new ManualClock();
  const tables = new NeighbourTables({ read }, clock);
  expect(tables.findings()).toEqual([]);
  table.collections++;
  expect(tables.findings()).toMatchObject([{ summary: expect.stringContaining("is nearly full") }]);
  table.refusals++;
  const fix = "run `sysctl -w net.ipv4.neigh.default.gc_thresh2=2048 net.ipv4.neigh.default.gc_thresh3=4096`";
  expect(tables.findings()).toMatchObject([{ summary: expect.stringContaining("is full"), fix }]);
  await clock.advance(observationLimits.tableEventShownMs);
  expect(tables.findings()).toEqual([]);
});
