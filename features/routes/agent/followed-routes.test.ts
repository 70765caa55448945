import { expect, test } from "vitest";
import { isWithin, parseCidr, parseIp } from "../../../base/addr/index.ts";
import { FollowedRoutes, type Sources } from "./followed-routes.ts";

test("a static address is a client of its own node, and not of the node with the block around it", () => {
  const holding = (cidr: string) => [{ network: "shop", cidr: parseCidr(cidr) }];
  const prefixes = new Map([
    ["s1", holding("10.1.0.7/32")],
    ["s2", holding("10.1.0.0/24")],
  ]);
  const followed = new FollowedRoutes({
    node: { name: "s1" },
    dataplane: { view: { prefixes } },
  } as unknown as Sources);
  const nodesOf = (ip: string) =>
    ["s1", "s2"].filter((node) => isWithin(followed.clientsOf(node), parseIp(ip)));
  expect(["10.1.0.7", "10.1.0.8"].map(nodesOf)).toEqual([["s1"], ["s2"]]);
});
