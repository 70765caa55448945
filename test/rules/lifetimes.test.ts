/** Keeps the table of lifetimes complete and tested. reference.test.ts compares its page with the constants. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import * as trustKeys from "../../control/trust/keys.ts";
import { lifetimes } from "../reference/lifetimes.ts";
import { projectRoot } from "./source-files.ts";

test("each row of the table of lifetimes names a test that exists", () => {
  const lacking = lifetimes.filter(
    ({ test: [path, title] }) => !readFileSync(join(projectRoot, path), "utf8").includes(`"${title}"`),
  );
  expect(lacking.map(({ what }) => what)).toEqual([]);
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
