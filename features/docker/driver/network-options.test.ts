import { expect, test } from "vitest";
import { isolations } from "../../../ipam/index.ts";
import { networkOptions } from "./network-options.ts";

test.each(isolations)("networkOptions() takes heddle.policy=%s", (policy) => {
  expect(networkOptions({ "com.docker.network.generic": { "heddle.policy": policy } })).toMatchObject({
    policy,
  });
});
