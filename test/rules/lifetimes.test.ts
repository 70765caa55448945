/** Keeps the table of lifetimes complete and tested. The manual shows a part of it. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import * as trustKeys from "../../control/trust/keys.ts";
import { lifetimes, needingAPerson } from "../reference/lifetimes.ts";
import { table } from "../reference/markdown.ts";
import { projectRoot } from "./source-files.ts";

test("each row of the table of lifetimes names a test that exists", () => {
  const lacking = lifetimes.filter(
    ({ test: [path, title] }) => !readFileSync(join(projectRoot, path), "utf8").includes(`"${title}"`),
  );
  expect(lacking.map(({ what }) => what)).toEqual([]);
});

test("the manual has the lifetimes that need a person, with the figures of the code", () => {
  const rows = needingAPerson.map(({ what, lasts, end }) =>
    [what, lasts, end].map((cell) => cell.replace(/ \(`trust\/.*\)| Deleted †\./, "")),
  );
  const page = readFileSync(join(projectRoot, "docs/operations/certificates.md"), "utf8");
  expect(page).toContain(table(["what", "lasts", "at its end"], rows));
});

test("each prefix of the records of trust has a row, or ends with another record", () => {
  const { membersPrefix, tokensPrefix, serverTokensPrefix } = trustKeys;
  const unnamed = Object.values(trustKeys).filter(
    (key) =>
      typeof key === "string" && key.endsWith("/") && !lifetimes.some(({ what }) => what.includes(key)),
  );
  // Members end with their node in Kubernetes, and the row of join tokens covers both kinds.
  expect(unnamed.toSorted()).toEqual([membersPrefix, serverTokensPrefix, tokensPrefix]);
});
