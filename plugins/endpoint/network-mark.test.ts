import { expect, test } from "vitest";
import { firstGeneration, tenantLabel } from "../../base/tenancy/index.ts";
import { isLeftOver, markOf } from "./network-mark.ts";

const network = (createdAtMs: number, tenant?: string) => ({
  createdAtMs,
  generation: firstGeneration,
  labels: tenant ? { [tenantLabel]: tenant } : {},
});

test.each([
  ["the same network of a tenant", network(1, "lab"), network(1, "lab"), false],
  ["a successor's network", network(1, "lab"), network(2, "lab"), true],
  ["the operator's network after a tenant's", network(1, "lab"), network(2), true],
  ["a tenant's network after the operator's", network(1), network(2, "lab"), true],
  ["the operator's next network", network(1), network(2), false],
])("isLeftOver() judges a runtime's network that leads to %s", (_, before, now, expected) => {
  expect(isLeftOver(markOf(before), now)).toBe(expected);
});

test("isLeftOver() accepts a network without a mark", () => {
  expect(isLeftOver(undefined, network(2, "lab"))).toBe(false);
});
