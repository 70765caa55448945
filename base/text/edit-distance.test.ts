import { expect, test } from "vitest";
import { editDistance } from "./edit-distance.ts";

test.each([
  ["network", "netwrk", 1],
  ["network", "netwrok", 1],
  ["", "mtu", 3],
  ["zone", "zone", 0],
  ["kitten", "sitting", 3],
])("editDistance() of %j and %j is %i", (a, b, edits) => {
  expect(editDistance(a, b)).toBe(edits);
  expect(editDistance(b, a)).toBe(edits);
});
