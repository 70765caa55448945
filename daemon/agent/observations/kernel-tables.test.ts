import { expect, test } from "vitest";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { worded } from "../../../test/fixtures/worded.ts";
import { observationLimits } from "../../process/limits.ts";
import { NeighbourTables } from "./kernel-tables.ts";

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
  expect(tables.findings().map(worded)).toMatchObject([
    { summary: expect.stringContaining("is nearly full") },
  ]);
  table.refusals++;
  const fix = "run `sysctl -w net.ipv4.neigh.default.gc_thresh2=2048 net.ipv4.neigh.default.gc_thresh3=4096`";
  expect(tables.findings().map(worded)).toMatchObject([{ summary: expect.stringContaining("is full"), fix }]);
  await clock.advance(observationLimits.tableEventShownMs);
  expect(tables.findings()).toEqual([]);
});
