import { expect, test } from "vitest";
import { pathOf } from "./watch.ts";

const base = { runDir: "/run/heddle" };

test("each type has the route that Consul's clients read", () => {
  expect(pathOf({ ...base, type: "key", key: "a/b" })).toBe("/v1/kv/a%2Fb?");
  expect(pathOf({ ...base, type: "service", service: "web", tag: ["v1", "a b"], passingonly: true })).toBe(
    "/v1/health/service/web?passing&tag=v1&tag=a%20b",
  );
  expect(pathOf({ ...base, type: "checks" })).toBe("/v1/health/state/any?");
  expect(decodeURIComponent(pathOf({ ...base, type: "checks", service: "web", state: "critical" }))).toBe(
    '/v1/health/checks/web?filter=Status == "critical"',
  );
  expect(pathOf({ ...base, type: "event", name: "deploy" })).toBe("/v1/event/list?name=deploy");
});

test("a missing name is wrong use", () => {
  expect(() => pathOf({ ...base, type: "keyprefix" })).toThrow("the prefix is missing; add --prefix");
});
