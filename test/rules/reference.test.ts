/** Compares the generated pages of docs/reference with the code that they describe. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { generatePage, pageNames, pagePath } from "../reference/generate.ts";
import { projectRoot } from "./source-files.ts";

test.each(pageNames)("docs/reference/%s.md is up to date", { timeout: 120_000 }, async (name) => {
  const written = existsSync(pagePath(name)) ? readFileSync(pagePath(name), "utf8") : "";
  expect(written, "run `npm run docs`").toBe(await generatePage(name));
});

test("docs/reference/commands.md names every environment variable that selects the API", () => {
  const variables = readFileSync(join(projectRoot, "cli/connection.ts"), "utf8").match(
    /(?<=")(HEDDLE|CONSUL)_\w+/g,
  );
  const page = readFileSync(pagePath("commands"), "utf8");
  expect(variables?.filter((name) => !page.includes(`\`${name}\``))).toEqual([]);
});
