import { expect, test } from "vitest";
import { parseCidr } from "../../../base/addr/index.ts";
import { singleAddresses } from "./subnets.ts";

const subnet = parseCidr("172.22.1.0/24");
const hosts = (...given: Parameters<typeof singleAddresses>) =>
  singleAddresses(...given).map((ip) => Number(ip.split(".")[3]));

test("singleAddresses() begins with those that files rarely fix, and ends with the lowest and the highest", () => {
  const order = hosts(subnet, 26, [], 0);
  expect(order.slice(0, 42)).toEqual([...Array.from({ length: 40 }, (_, at) => 160 + at), 159, 158]);
  expect(new Set(order).size).toBe(256);
  expect(order.at(-1)).toBe(255);
  expect(hosts(subnet, 26, [], 79).slice(0, 2)).toEqual([199, 160]);
});

test("singleAddresses() skips the blocks of other nodes", () => {
  expect(hosts(subnet, 26, [{ cidr: parseCidr("172.22.1.128/26"), isOwn: false }], 0).slice(7, 9)).toEqual([
    199, 127,
  ]);
});

test("singleAddresses() leaves a large subnet to blocks, and one in which this node has a block", () => {
  expect(hosts(parseCidr("172.22.0.0/20"), 26, [], 0)).toHaveLength(4096);
  expect(hosts(parseCidr("172.22.0.0/19"), 26, [], 0)).toEqual([]);
  expect(hosts(subnet, 26, [{ cidr: parseCidr("172.22.1.0/26"), isOwn: true }], 0)).toEqual([]);
});
