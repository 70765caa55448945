/**
 * Marks tests that only `npm run test:long` runs: repetitions, many seeds and long waits.
 *
 * `npm test` does not declare them. `npm run test:long` runs each test file that imports this module, with its
 * unmarked tests too, so a long test may rely on the tests before it. No unmarked test may rely on a long one.
 */
import { describe, test } from "vitest";

/** `test/long.config.ts` sets the variable. */
const isLongSuite = process.env["HEDDLE_TEST_SUITE"] === "long";

type TestBody = () => unknown;

export function longTest(title: string, body: TestBody): void {
  if (isLongSuite) test(title, body);
}

export function longDescribe(title: string, body: () => void): void {
  if (isLongSuite) describe(title, body);
}

/** Divides a table of independent cases: `npm test` gets the first `shortCount`, and the long suite gets the others. */
export function casesOfSuite<Case>(cases: readonly Case[], shortCount = 1): readonly Case[] {
  return isLongSuite ? cases.slice(shortCount) : cases.slice(0, shortCount);
}

/** Returns the value for the current suite, such as a number of seeds or rounds. */
export function bySuite<Value>(values: { readonly short: Value; readonly long: Value }): Value {
  return isLongSuite ? values.long : values.short;
}
