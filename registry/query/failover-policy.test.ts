import { expect, test } from "vitest";
import { failoverPolicyOf, failoverTargets } from "./failover-policy.ts";

const read = (policy: string) => failoverTargets(policy, "dc1", ["near", "far"]);

test.each([
  ["nearest", [{ datacenter: "near" }, { datacenter: "far" }]],
  ["FAR, nearest:1", [{ datacenter: "far" }, { datacenter: "near" }]],
  ["standby@dc1", [{ datacenter: "dc1", service: "standby" }]],
  ["v1.2.web@far", [{ datacenter: "far", service: "web", tag: "v1.2" }]],
])("failoverTargets() reads %s", (policy, targets) => {
  expect(read(policy)).toEqual({ targets, skipped: [] });
});

test.each(["dc9", "nearest:0", "web@", "@far", "a b", ""])(
  "failoverTargets() skips %j and keeps the rest",
  (entry) => {
    expect(read(`${entry},far`)).toEqual({ targets: [{ datacenter: "far" }], skipped: [entry] });
  },
);

test("failoverPolicyOf() does not depend on the order of instances", () => {
  const instances = [{ meta: { "heddle-failover": "a" } }, {}, { meta: { "heddle-failover": "b" } }];
  expect([instances, instances.toReversed(), [{}]].map(failoverPolicyOf)).toEqual(["b", "b", undefined]);
});
