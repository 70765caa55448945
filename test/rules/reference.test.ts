/** Compares the generated pages of docs/reference with the code that they describe. */
import { existsSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { generatePage, pageNames, pagePath } from "../reference/generate.ts";

test.each(pageNames)("docs/reference/%s.md is up to date", { timeout: 120_000 }, async (name) => {
  const written = existsSync(pagePath(name)) ? readFileSync(pagePath(name), "utf8") : "";
  expect(written, "run `npm run docs`").toBe(await generatePage(name));
});
