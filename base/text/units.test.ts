import { expect, test } from "vitest";
import { parseQuantity } from "./units.ts";

test.each([
  ["90s", 90_000],
  ["1h30m", 5_400_000],
  ["1.5h", 5_400_000],
  [".5s", 500],
  ["5 min", 300_000],
  ["14d", 14 * 86_400_000],
  ["1d12h", 36 * 3_600_000],
  ["2000us", 2],
  ["99999999999h", 99_999_999_999 * 3_600_000],
])("parseQuantity() reads the duration %j", (text, ms) => {
  expect(parseQuantity(text, "duration")).toBe(ms);
});

test.each(["", "10", "1,5h", "5 hors 30m", "1h30", "-5s", "1e3s", "s"])(
  "parseQuantity() refuses the duration %j",
  (text) => {
    expect(parseQuantity(text, "duration")).toBeUndefined();
  },
);
