import { expect, test } from "vitest";
import { parseCidr } from "./cidr.ts";
import { rangeWithout } from "./range-without.ts";

test.each([
  ["10.0.0.0/29", ["10.0.0.2/32"], ["10.0.0.0/31", "10.0.0.3/32", "10.0.0.4/30"]],
  ["10.0.0.0/24", ["10.1.0.0/24", "fd00::/8"], ["10.0.0.0/24"]],
  ["10.0.0.0/24", ["10.0.0.0/16"], []],
  ["fd05::/63", ["fd05::/64"], ["fd05:0:0:1::/64"]],
])("rangeWithout() takes from %s the blocks %j", (range, holes, rest) => {
  expect(
    rangeWithout(
      parseCidr(range),
      holes.map((hole) => parseCidr(hole)),
    ),
  ).toEqual(rest);
});
