import { expect, test } from "vitest";
import { parseIp } from "../../base/addr/index.ts";
import { listenIp } from "./location.ts";
import { Settings } from "./settings.ts";

const isPublic = { publicAddress: "203.0.113.1" };

test.each([
  ["a new server", {}, undefined, "::"],
  ["a new server with a chosen address", { advertise: "10.0.0.1" }, undefined, "10.0.0.1"],
  ["a server on IPv4 that gets a public address", isPublic, "0.0.0.0", "0.0.0.0"],
  ["a server on one address that gets a public one", isPublic, "10.0.0.1", "0.0.0.0"],
  ["a server on both families that gets a public address", isPublic, "::", "::"],
])("listenIp() for %s", (_, options, current, ip) => {
  const before = current === undefined ? undefined : parseIp(current);
  expect(listenIp(new Settings("heddle.yaml", ""), options, parseIp("10.0.0.1"), before)).toBe(ip);
});
