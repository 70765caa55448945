import { expect, test } from "vitest";
import { parseCidr } from "../../base/addr/index.ts";
import { NetworkReach } from "./network-reach.ts";

const policies = ["isolated", "open", "internal", "shared", "shared"] as const;
const reach = new NetworkReach(
  policies.map((policy, i) => ({ name: `n${i}`, policy, pools: [parseCidr(`10.${i}.0.0/16`)] })),
);

test("isolated and open networks reach a shared one, which reaches no other", () => {
  expect(reach.names.filter((from) => reach.reaches(from, "n3"))).toEqual(["n0", "n1", "n3"]);
  expect(reach.names.filter((to) => reach.reaches("n3", to))).toEqual(["n3"]);
});

test("the metadata of a client's network does not apply to a shared one", () => {
  expect(reach.areApart("n0", "n3")).toBe(true);
});
