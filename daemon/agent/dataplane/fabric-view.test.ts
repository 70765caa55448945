/** How a node reads the `fabric` view. */
import { describe, expect, test } from "vitest";
import { parseMac } from "../../../base/addr/index.ts";
import { mustChangeMac, readFabricView } from "./fabric-view.ts";

const mac = "02:00:00:00:00:01";
const view = (...nodes: readonly (readonly [name: string, mac: string, epoch: number])[]) =>
  readFabricView(
    new Map(
      nodes.map(([name, vtepMac, epoch]) => [`catalog/nodes/${name}`, { name, fabric: { vtepMac, epoch } }]),
    ),
  );

describe("mustChangeMac()", () => {
  const self = (name: string) => ({ name, vtepMac: parseMac(mac) });

  test("is true for the one of two nodes that joined later", () => {
    const both = view(["a", mac, 7], ["b", mac, 5]);
    expect([mustChangeMac(both, self("a")), mustChangeMac(both, self("b"))]).toEqual([true, false]);
  });

  test("is true for one of two that joined at the same time", () => {
    const both = view(["a", mac, 5], ["b", mac, 5]);
    expect([mustChangeMac(both, self("a")), mustChangeMac(both, self("b"))]).toEqual([false, true]);
  });

  test.each([
    ["no other node has the MAC", view(["a", mac, 7], ["b", "02:00:00:00:00:02", 5])],
    ["the node is not in the view yet", view(["b", mac, 5])],
  ])("is false while %s", (_, nodes) => {
    expect(mustChangeMac(nodes, self("a"))).toBe(false);
  });
});
