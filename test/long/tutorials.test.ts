/** The tutorials work as they are written. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "vitest";
import { Reader } from "../manual/reader.ts";
import { projectRoot } from "../rules/source-files.ts";

const reader = new Reader();

// compose-tutorial.test.ts has the page that needs further programs.
test.each(readdirSync(join(projectRoot, "docs/tutorials")).filter((page) => page !== "compose.md"))(
  "the commands of %s print what it shows",
  (page) => reader.follow(`tutorials/${page}`),
);
