import { expect, test } from "vitest";
import { namesOfNode } from "./serving-names.ts";

test("namesOfNode() gives a node with dots only names below .node, never the name that it has chosen", () => {
  expect(namesOfNode("web1", "dc1", []).names).toContain("web1");
  expect(namesOfNode("server.dc1.consul", "dc1", []).names).toEqual([
    "server.dc1.consul.node.consul",
    "server.dc1.consul.node.dc1.consul",
    "server.dc1.consul.node.heddle",
    "server.dc1.consul.node.dc1.heddle",
    "localhost",
  ]);
});
