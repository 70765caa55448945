/** How a node reads the `fabric` view. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { parseMac } from "../../../base/addr/index.ts";
import type { ViewChange } from "../../../control/index.ts";
import { FabricPosition, mustChangeMac, readFabricView } from "./fabric-view.ts";

const mac = "02:00:00:00:00:01";
const view = (...nodes: readonly (readonly [name: string, mac: string, epoch: number])[]) =>
  readFabricView(
    new Map(
      nodes.map(([name, vtepMac, epoch]) => [`catalog/nodes/${name}`, { name, fabric: { vtepMac, epoch } }]),
    ),
  );

test("the view follows all changes, and stays the same object when only a policy changes", async () => {
  const items = new Map<string, unknown>();
  let notify = (_: ViewChange) => {};
  const fabric = { ready: true, items, onChange: (listener: typeof notify) => (notify = listener) };
  const position = new FabricPosition(fabric as never, { name: "a" } as never);
  const put = (key: string, record: unknown) => {
    if (record === null) items.delete(key);
    else items.set(key, record);
    notify({ puts: new Map(record === null ? [] : [[key, record]]), deletes: record === null ? [key] : [] });
    return position.view;
  };
  expect(put("network-policies/shop/p", {})).toBe(put("network-policies/shop/p", null));
  const key = fc.constantFrom("network-policies/shop/p", "catalog/nodes/a");
  await fc.assert(
    fc.property(fc.tuple(key, fc.constantFrom<unknown>({ name: "a" }, "damaged", null)), (change) => {
      expect(put(...change)).toEqual(readFabricView(items));
    }),
    { seed: 97 },
  );
});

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
