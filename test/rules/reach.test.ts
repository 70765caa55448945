/** Compares the table "Who reaches what" of the security model with the verdicts of the product. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { table } from "../reference/markdown.ts";
import { reachesByDefault, receivers, senders } from "../reference/reach-table.ts";
import { projectRoot } from "./source-files.ts";

const words = new Map<boolean | undefined, string>([
  [true, "yes"],
  [false, "no"],
]);

test("the security model prints who reaches what", () => {
  const page = readFileSync(join(projectRoot, "docs/concepts/security.md"), "utf8");
  const rows = senders.map((from) => [
    from.title,
    ...receivers.map((to) => words.get(reachesByDefault(from, to)) ?? ""),
  ]);
  expect(/^\| sender \|.*(?:\n\|.*)*/m.exec(page)?.[0]).toBe(
    table(["sender", ...receivers.map(({ title }) => title)], rows),
  );
});
