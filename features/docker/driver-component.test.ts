import { expect, test } from "vitest";
import { type DriverFacts, driverComponent } from "./driver-component.ts";

/** Returns the problems of a Docker network that has one container. */
function problemsOf(network: object, isReadingOptions = false) {
  const facts = {
    journal: {
      networks: { list: () => [{ id: "n1", network: "web", ...network }] },
      endpoints: { list: () => [{ networkId: "n1", addresses: [] }] },
    },
    ownSocket: "/run/heddle/docker.sock",
    pluginSocket: { path: "/run/docker/plugins/heddle.sock", state: { kind: "listening" } },
    waiting: [],
    canAllocate: true,
    fabricNetwork: () => undefined,
    isReadingOptions,
  };
  return driverComponent(facts as unknown as DriverFacts).problems ?? [];
}

test("a stored option that Heddle cannot follow is a problem", () => {
  expect(problemsOf({ bridgeOptions: {} })).toEqual([]);
  expect(problemsOf({ bridgeOptions: { "com.docker.network.bridge.enable_icc": "false" } })).toMatchObject([
    { summary: expect.stringContaining('enable_icc="false"') },
  ]);
});

test("a record without options is a problem once the agent has failed to read them", () => {
  expect(problemsOf({}, true)).toEqual([]);
  expect(problemsOf({})).toMatchObject([{ fix: expect.stringContaining("--docker SOCKET") }]);
});
