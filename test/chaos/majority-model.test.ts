/** `MAJORITY_BOUNDS='{"servers":3,"changesMax":2,"termsMax":3}'` searches further, which takes minutes. */
import { expect, test } from "vitest";
import { type Bounds, explore } from "./majority-model.ts";

const three = { servers: 3, changesMax: 1, termsMax: 2 };
const further = process.env["MAJORITY_BOUNDS"];
const searches: Bounds[] = further
  ? [JSON.parse(further)]
  : [three, { servers: 4, changesMax: 0, termsMax: 3 }, { servers: 5, changesMax: 0, termsMax: 2 }];

test.for(searches)(
  "no read is outdated with $servers servers and $changesMax changes",
  { timeout: 1_800_000 },
  (bounds) => {
    const { states, counterexample } = explore(bounds);
    console.log(`${states} states`);
    expect(counterexample).toBeUndefined();
    expect(states).toBeGreaterThan(10_000);
  },
);

test.for([
  ["spread writes", "the write is acknowledged, known to []"],
  ["spread answers", "a read returns the write, known to []"],
  ["leave before vacating", "b0 stores {}"],
  ["a new id per process", "a0 restarts"],
  ["keep the record in a restore", "a restore deletes the record"],
] as const)('the search finds an outdated read without the step "%s"', ([omits, step]) => {
  expect(explore({ ...three, omits }).counterexample).toContain(step);
});
