import { expect, test } from "vitest";
import { isOddKey, whyExpiryRefused } from "./consul-refusals.ts";

test("a token that lasts for days returns to Consul from 1.16 on", () => {
  const why = (leftMs: number, version: string) =>
    whyExpiryRefused({ ExpirationTime: new Date(leftMs).toISOString() }, version, 0);
  expect(why(72 * 3600_000, "1.15.10")).toContain("24 hours");
  expect(why(72 * 3600_000, "1.16.0")).toBeUndefined();
  expect(why(3600_000, "1.7.3")).toBeUndefined();
  expect(why(30_000, "2.1.0")).toContain("within a minute");
  expect(whyExpiryRefused({}, "1.7.3", 0)).toBeUndefined();
});

test.each([
  ["app/my color", false, false],
  ["a%2Fb", false, false],
  ["100% sure", false, false],
  ["a//b", true, true],
  ["a/../b", true, true],
  ["a ", true, true],
  ["a%20b", false, true],
  ["a/%2e%2E/b", false, true],
])("the key %j is lost in Consul 1.21: %s, and in 1.22: %s", (key, before, since) => {
  expect([isOddKey(key, "1.21.5"), isOddKey(key, "1.22.0")]).toEqual([before, since]);
});
