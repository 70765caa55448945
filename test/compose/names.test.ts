/** The names, networks and ports of Compose files are those of one plain Docker host. */
import { expect, test } from "vitest";
import { casePaths, testCases } from "./cases.ts";
import { readCase } from "./compose-case.ts";
import { commonDifferences, listedDifferences, mappedHostname, ofOtherTests } from "./listed-differences.ts";

testCases(["compose-"]);

const expected = () => casePaths().flatMap((path) => readCase(path).differences);

test("each difference that the manual lists occurs in a case", () => {
  const ids = [...expected(), ...commonDifferences].map(({ id }) => id);
  expect(new Set(listedDifferences().keys())).toEqual(new Set([...ids, mappedHostname, ...ofOtherTests]));
});

test("a case carries out the cure of each difference that is a problem", () => {
  const cases = casePaths()
    .map(readCase)
    .filter(({ steps }) => steps.some((step) => step.startsWith("cure")));
  const cured = cases.flatMap(({ differences }) => differences.flatMap(({ id, cure }) => (cure ? id : [])));
  const problems = [...listedDifferences()].filter(([, { kind }]) => kind === "problem").map(([id]) => id);
  expect(new Set(cured)).toEqual(new Set(problems.filter((id) => !ofOtherTests.includes(id))));
});
