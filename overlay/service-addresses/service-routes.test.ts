import { expect, test } from "vitest";
import { parseCidr, parseIp } from "../../base/addr/index.ts";
import { serviceRoutes } from "./service-routes.ts";

const ranges = [parseCidr("240.72.0.0/16"), parseCidr("fd72::/112")];
const own4 = parseIp("192.0.2.1");
const own6 = parseIp("fd90::1");

test("serviceRoutes() uses an address that the node has as the source; without one, the range is unreachable", () => {
  const self = { underlay: [own4], fabric: [own6] };
  const routes = (...addresses: readonly (typeof own4)[]) =>
    serviceRoutes(
      ranges,
      self,
      addresses.map((ip) => ({ ip })),
    ).map((entry) => (entry.kind === "route" ? [entry.route.type, entry.route.source] : []));
  expect(routes(own4, own6)).toEqual([
    ["local", own4],
    ["local", own6],
  ]);
  expect(routes(own4)).toEqual([
    ["local", own4],
    ["unreachable", undefined],
  ]);
});
