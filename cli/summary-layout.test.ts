import { expect, test } from "vitest";
import { shownRow, statusRow } from "../api/index.ts";
import { summaryTable } from "./summary-layout.ts";

const problem = {
  code: "path-silent",
  summary:
    "packets to node h2 are lost in both families since its restart: none of 12 probes through VXLAN was answered",
  fix: "run `nft add rule inet filter input udp dport 4789 accept` on h2",
} as const;
const rows = [statusRow("store", [], { ok: "sqlite\x1b[2J" }), shownRow("paths", [problem])];

test("on a terminal a summary has two lines, and its details and its fix with whole commands stand below it", () => {
  expect(summaryTable("COMPONENT", rows, 64).split("\n")).toEqual([
    "COMPONENT  STATE     SUMMARY",
    "store      ok        sqlite\\x1b[2J",
    "paths      degraded  packets to node h2 are lost in both",
    "                     families since its restart",
    "  details            none of 12 probes through VXLAN was",
    "                     answered",
    "  fix                run",
    "                     `nft add rule inet filter input udp dport 4789 accept`",
    "                     on h2",
  ]);
});

test("a pipe gets one line per row", () => {
  expect(summaryTable("COMPONENT", rows, undefined).split("\n").at(-1)).toBe(
    `paths      degraded  ${problem.summary}; ${problem.fix}`,
  );
});
