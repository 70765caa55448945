import { expect, test } from "vitest";
import { canServe, readSlice } from "./endpoint-slice.ts";

const ready = {};
const draining = { ready: false, serving: true, terminating: true };
const at = (nodeName: string, conditions: object, address = "10.0.0.1") => ({
  addresses: [address],
  nodeName,
  conditions,
});

test.each([
  ["a ready pod here", [at("here", ready)], true, true],
  ["a ready pod elsewhere", [at("there", ready)], true, false],
  ["the last pod drains here", [at("here", draining)], true, true],
  ["the last pod drains elsewhere", [at("there", draining)], true, false],
  [
    "a pod drains here, and another node has a ready one",
    [at("here", draining), at("there", ready)],
    true,
    false,
  ],
  ["the last pod has stopped serving", [at("here", { ...draining, serving: false })], false, false],
  ["the only pod is not ready yet", [at("here", { ready: false })], false, false],
  ["the only endpoint is a host name", [at("here", ready, "db.example.org")], false, false],
])("canServe() with %s", (_, endpoints, withCluster, withLocal) => {
  const slices = endpoints.map((each) =>
    readSlice({ metadata: { namespace: "shop" }, endpoints: [each] }, "here"),
  );
  expect([canServe(slices, false), canServe(slices, true)]).toEqual([withCluster, withLocal]);
});
