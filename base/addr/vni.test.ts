import * as fc from "fast-check";
import { expect, test } from "vitest";
import { parseVni, vniMax } from "./index.ts";

const invalid = expect.objectContaining({ code: "ADDR_INVALID_VNI" });

test("parseVni() returns the number of a VXLAN network", () => {
  expect(parseVni("4096")).toBe(4096);
});

test("parseVni() accepts 1 to 2^24 - 1 as a number or decimal text", async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: vniMax }), (vni) => {
      expect(parseVni(vni)).toBe(vni);
      expect(parseVni(`${vni}`)).toBe(vni);
    }),
  );
});

test.each([0, -1, 1.5, vniMax + 1, Number.NaN, "", "0", "01", "1e3", "0x10", " 1", "1 ", "16777216", "-1"])(
  "parseVni() rejects %j",
  (value) => {
    expect(() => parseVni(value)).toThrow(invalid);
  },
);

test("parseVni() quotes only the beginning of a long text", () => {
  expect(() => parseVni("1".repeat(10_000))).toThrow(/^.{0,200}$/);
});
