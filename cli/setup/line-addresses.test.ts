import { expect, test } from "vitest";
import type { ApiClient } from "../../api/index.ts";
import { joinLine, reachableServers } from "./line-addresses.ts";

const cloud = {
  address: "172.31.0.1:8502",
  publicAddress: "203.0.113.1:8502",
  otherAddresses: ["[2001:db8::1]:8502"],
};
const lan = { address: "10.0.0.2:8502", otherAddresses: ["[fd00::2]:8502"] };

test.each([
  ["a node", [cloud, lan], "node", "203.0.113.1 10.0.0.2 [2001:db8::1] [fd00::2]"],
  ["a template", [cloud, lan], "template", "203.0.113.1 10.0.0.2 [2001:db8::1] [fd00::2] 172.31.0.1"],
  ["a server", [cloud, lan], "server", "203.0.113.1 10.0.0.2"],
  ["a node of one server on the Internet", [cloud], "node", "203.0.113.1 [2001:db8::1]"],
  ["a node of one server on a LAN", [lan], "node", "10.0.0.2"],
  ["a template of that server", [lan], "template", "10.0.0.2 [fd00::2]"],
  ["servers behind one load balancer", [{ address: "lb:8502" }, { address: "lb:8502" }], "node", "lb"],
] as const)("joinLine() for %s", (_, servers, kind, hosts) => {
  expect(joinLine(servers, kind).addresses).toEqual(hosts.split(" ").map((host) => `${host}:8502`));
});

test("joinLine() names the addresses of this server that it leaves out", () => {
  expect(joinLine([lan], "node").advice).toEqual([
    "On a machine with only IPv6, replace 10.0.0.2 with fd00::2.",
  ]);
  expect(joinLine([cloud], "node").advice).toEqual([expect.stringContaining("with 172.31.0.1")]);
  expect(joinLine([cloud], "template").advice).toEqual([]);
});

const serverWith = (details: object) =>
  ({ status: async () => ({ components: [{ name: "control", details }] }) }) as unknown as ApiClient;
const listens = { address: "::", port: 8502, advertised: "10.0.0.3" };

test("reachableServers() begins with this server, and ends with the missing ones", async () => {
  const servers = [
    { address: "10.0.0.1:8502", state: "missing" },
    { address: "10.0.0.2:8502", state: "present" },
    { address: "10.0.0.3:8502", state: "present", isSelf: true },
    { address: "127.0.0.1:8502", state: "present" },
  ];
  expect(await reachableServers(serverWith({ ...listens, servers }))).toEqual([
    servers[2],
    servers[1],
    servers[0],
  ]);
});

test("reachableServers() takes the one address of a server that is starting, and none of a server on loopback", async () => {
  expect(await reachableServers(serverWith({ ...listens, publicAddress: "203.0.113.3" }))).toEqual([
    { address: "10.0.0.3:8502", publicAddress: "203.0.113.3:8502" },
  ]);
  expect(await reachableServers(serverWith({ ...listens, address: "127.0.0.1" }))).toBeUndefined();
});
