/** The names, networks and ports of Compose files are those of one plain Docker host. */
import { expect, test } from "vitest";
import { casePaths, testCases } from "./cases.ts";
import { readCase } from "./compose-case.ts";
import { listedDifferences, mappedHostname } from "./listed-differences.ts";

testCases("compose-");

test("each difference that the guide lists occurs in a case", () => {
  const expected = casePaths().flatMap((path) => readCase(path).differences.map(({ id }) => id));
  expect(new Set(listedDifferences().keys())).toEqual(new Set([...expected, mappedHostname]));
});
