/** Compares the generated pages of docs/reference, and the chart's files that need no Helm, with the code that they describe. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { featureList, featureListPath } from "../reference/feature-list.ts";
import { generatePage, pageNames, pagePath } from "../reference/generate.ts";
import { chartFiles, examplesPath } from "../reference/manifests.ts";

test.each(pageNames)("docs/reference/%s.md is up to date", { timeout: 120_000 }, async (name) => {
  const written = existsSync(pagePath(name)) ? readFileSync(pagePath(name), "utf8") : "";
  expect(written, "run `npm run docs`").toBe(await generatePage(name));
});

test.each(Object.entries(chartFiles))("examples/kubernetes/%s is up to date", (path, text) => {
  expect(readFileSync(join(examplesPath, path), "utf8"), "run `npm run manifests`").toBe(text());
});

test("features/declared.ts is up to date", () => {
  expect(readFileSync(featureListPath, "utf8"), "run `npm run docs`").toBe(featureList());
});
