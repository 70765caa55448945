import { expect, test } from "vitest";
import { type AdvertisedServer, directoryOf, isCrowded } from "./server-directory.ts";

function server(name: string, address: string, more: Partial<AdvertisedServer> = {}): AdvertisedServer {
  return { name, address, state: "present", isSelf: false, isCrowded: false, ...more };
}

const addressesOf = (...servers: AdvertisedServer[]) =>
  directoryOf(servers)?.servers.map(({ address }) => address);

test("directoryOf() lists each address once, as missing only if no server has it any more", () => {
  const servers = [
    server("s1", "192.0.2.1:8502", { isSelf: true, isCrowded: true }),
    server("old", "192.0.2.1:8502", { state: "missing" }),
    server("s2", "[2001:db8::2]:8502", { state: "missing", isCrowded: true }),
  ];
  expect(directoryOf(servers)).toEqual({
    self: "192.0.2.1:8502",
    servers: [
      { address: "192.0.2.1:8502", isMissing: false, isCrowded: true },
      { address: "[2001:db8::2]:8502", isMissing: true, isCrowded: false },
    ],
  });
  expect(directoryOf(servers.slice(1))).toBeUndefined();
});

test("directoryOf() lists a loopback address only for the agents of that host", () => {
  const others = [server("a", "[::1]:2"), server("b", "127.0.0.1:3")];
  const self = { isSelf: true };
  expect(addressesOf(server("a", "127.0.0.1:1", self), ...others)).toEqual(["127.0.0.1:1", "[::1]:2"]);
  expect(addressesOf(server("a", "192.0.2.1:1", self), ...others)).toEqual(["192.0.2.1:1"]);
});

test.each([
  [17, 17, false],
  [18, 18, true],
  [135, 300, false],
  [136, 300, true],
])("isCrowded() with %i of %i agents at one of three servers is %s", (agents, nodes, expected) => {
  expect(isCrowded(agents, nodes, 3)).toBe(expected);
});
