import { expect, test } from "vitest";
import { parseCidr, parseIp, parseIpRange } from "../../../base/addr/index.ts";
import { assertNoServiceRange } from "../../../daemon/server/service-ranges.ts";
import { defineNetwork } from "../../../ipam/index.ts";
import { assertPublicRanges } from "./public-ranges.ts";

const network = defineNetwork({ name: "shop", pools: [{ cidr: "10.90.0.0/16" }] }, 0);
const uses = {
  networks: [network],
  serviceRanges: [parseCidr("172.30.0.0/16")],
  addresses: new Map([[parseIp("192.168.1.10"), "the address of node h1"]]),
};
const check = (ranges: string) => () => assertPublicRanges(ranges.split(" ").map(parseIpRange), uses);

test("a part of the nodes' own subnet is a valid range", () => {
  expect(check("192.168.1.200-192.168.1.220 2001:db8::/112")).not.toThrow();
});

test.each([
  ["192.168.1.0/24", "includes the address of node h1"],
  ["10.89.255.250-10.90.0.1", 'overlaps pool 10.90.0.0/16 of network "shop"'],
  ["172.30.1.1", "the range of service addresses"],
  ["127.0.0.5", "overlaps 127.0.0.0/8"],
  ["192.168.2.0/24 192.168.2.7", "192.168.2.7 overlaps 192.168.2.1-192.168.2.254"],
])("--public-range %s is refused", (ranges, reason) => {
  expect(check(ranges)).toThrow(reason);
});

test("a network cannot have a pool with a public address", () => {
  expect(() => assertNoServiceRange(network, [], "create", [parseIpRange("10.90.3.3")])).toThrow(
    "overlaps 10.90.3.3, a range of public addresses",
  );
});
