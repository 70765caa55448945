/**
 * Text tables: one line per row, columns as wide as their widest cell, separated by two spaces. A command may take three starts of
 * Node, and `cli-table3` needs 0.5 s for 1,000 rows and 3.7 s for 4,000.
 */
import { printable } from "../base/files/index.ts";

/** Returns a table with a heading; missing values appear as `-`. */
export function table(
  heading: readonly string[],
  rows: readonly (readonly (string | number | undefined)[])[],
): string {
  const cells = [
    heading,
    ...rows.map((row) =>
      row.map((cell) => (cell === undefined || cell === "" ? "-" : printable(String(cell)))),
    ),
  ];
  const widths = heading.map((_, column) => Math.max(...cells.map((row) => (row[column] ?? "").length)));
  return cells
    .map((row) =>
      row
        .map((cell, column) => cell.padEnd(widths[column] ?? 0))
        .join("  ")
        .trimEnd(),
    )
    .join("\n");
}
