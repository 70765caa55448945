/** The tutorials work as they are written. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "vitest";
import { Reader } from "../manual/reader.ts";
import { projectRoot } from "../rules/source-files.ts";

const reader = new Reader();

/** These pages need further programs, and have test files of their own. */
const apart = ["analytics.md", "compose.md", "from-consul.md"];

test.each(readdirSync(join(projectRoot, "docs/tutorials")).filter((page) => !apart.includes(page)))(
  "the commands of %s print what it shows",
  (page) => reader.follow(`tutorials/${page}`),
);
