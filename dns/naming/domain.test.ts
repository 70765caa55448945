import { expect, test } from "vitest";
import { domainOf } from "./naming-scheme.ts";

test("the longest matching domain is used", () => {
  const domains = ["consul", "eu.consul", "heddle"];
  expect(domainOf(["a", "eu", "consul"], domains)).toBe("eu.consul");
  expect(domainOf(["consul"], domains)).toBe("consul");
  expect(domainOf(["notconsul"], domains)).toBeUndefined();
  expect(domainOf([], domains)).toBeUndefined();
});
