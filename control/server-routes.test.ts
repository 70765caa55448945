import { expect, test } from "vitest";
import { parseIp } from "../base/addr/index.ts";
import { firstRoute, placeAmong, routesTo } from "./server-routes.ts";

const inner = "172.31.0.10:8502";
const outer = "203.0.113.10:8502";
const server = { address: inner, publicAddress: outer };
const six = "[2001:db8::10]:8502";
const both = { ...server, otherAddresses: [six] };

test.each([
  ["in the server's range", server, "172.31.7.2", "198.51.100.1:8502", [inner, outer]],
  ["at another site", server, "192.168.1.2", "198.51.100.1:8502", [outer]],
  ["that was given a server in that range", server, "192.168.1.2", "172.31.0.9:8502", [inner, outer]],
  ["in a routed private network", server, "10.1.0.2", "10.1.0.1:8502", [outer, inner]],
  ["that was given a name", server, "10.1.0.2", "heddle.example.org:8502", [outer, inner]],
  ["at another site, without a public address", { address: inner }, "10.1.0.2", "198.51.100.1:8502", []],
  ["of a server on the Internet", { address: outer }, "10.1.0.2", "198.51.100.1:8502", [outer]],
  ["with only IPv6", both, "2001:db8:1::2", "[2001:db8::9]:8502", [six, outer]],
  ["with only IPv4", both, "192.168.1.2", "198.51.100.1:8502", [outer]],
  ["with both families", both, "192.168.1.2", "[2001:db8::9]:8502", [outer, six]],
  [
    "outside of a private IPv6 range",
    { address: outer, otherAddresses: ["[fd00::1]:8502"] },
    "2001:db8:1::2",
    six,
    [outer],
  ],
])("routesTo() for a client %s", (_, place, own, configured, routes) => {
  expect(routesTo(place, { own: [parseIp(own)], configured: [configured] })).toEqual(routes);
});

test("firstRoute() returns the first address that answers, and else the failure of the public one", async () => {
  const answering = (wanted: string) => async (address: string) => {
    if (address !== wanted) throw new Error(address);
  };
  expect(await firstRoute(server, [inner, outer], answering(outer))).toBe(outer);
  await expect(firstRoute(server, [outer, inner], answering(""))).rejects.toThrow(outer);
  await expect(firstRoute({ address: inner }, [], answering(inner))).rejects.toThrow("no public address");
});

test("placeAmong() names a server only if another one has its private address", () => {
  const named = { ...server, name: "a" };
  expect(placeAmong(named, [named])).toEqual(server);
  expect(placeAmong(named, [named, { address: inner }])).toEqual(named);
});
