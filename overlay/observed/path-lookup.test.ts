/** Against Linux: the paths equal those of one look-up per address. */
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { type Ip, ipAdd, parseIp } from "../../base/addr/index.ts";
import type { RoutePath } from "../../kernel/index.ts";
import { type BigNode, openBigNode } from "../../test/bench/big-node.ts";
import { run } from "../../test/lab/command.ts";
import { requireSandbox } from "../../test/world.ts";
import { lookUpPaths } from "./path-lookup.ts";

requireSandbox();

const ips = Array.from({ length: 1000 }, (_, i) => ipAdd(parseIp("100.64.0.0"), i));
let node: BigNode;

beforeEach(() => {
  node = openBigNode("path-lookup");
});
afterEach(() => node.close());

test("lookUpPaths() asks only for a sample of the addresses behind one router", async () => {
  const routeTo = vi.spyOn(node.kernel, "routeTo");
  const paths = new Map<Ip, RoutePath | undefined>();
  await lookUpPaths(node.kernel, ips, paths);
  expect(ips.map((ip) => paths.get(ip)?.via)).toEqual(ips.map(() => "192.0.2.254"));
  expect(routeTo.mock.calls.length).toBeLessThan(100);
});

test.each([
  ["a single address on a link", ["route add 100.64.2.7 dev eth0"]],
  ["an unreachable range", ["route add unreachable 100.64.1.0/25"]],
  ["a rule", ["route add default via 192.0.2.9 table 9", "rule add to 100.64.3.0/28 table 9"]],
  ["a route of another table", ["route add 100.64.3.16/28 via 192.0.2.9 table 9", "rule add table 9"]],
  ["several next hops", ["route add 100.64.0.0/16 nexthop via 192.0.2.8 nexthop via 192.0.2.9"]],
])("lookUpPaths() respects %s", async (_, commands) => {
  for (const command of commands) run(["ip", "-n", node.netns, ...command.split(" ")]);
  const paths = new Map<Ip, RoutePath | undefined>();
  await lookUpPaths(node.kernel, ips, paths);
  const expected = await Promise.all(ips.map((ip) => node.kernel.routeTo(ip).catch(() => undefined)));
  expect(ips.map((ip) => paths.get(ip))).toEqual(expected);
});
