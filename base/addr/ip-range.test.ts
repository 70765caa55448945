import * as fc from "fast-check";
import { expect, test } from "vitest";
import { addressCount, cidrContains } from "./cidr.ts";
import { ipFromBigInt } from "./ip.ts";
import { parseIpRange, printIpRange, rangeCidrs, rangeContains, rangeSize } from "./ip-range.ts";

test.each([
  ["192.0.2.200-192.0.2.220", "192.0.2.200-192.0.2.220"],
  ["192.0.2.240/28", "192.0.2.241-192.0.2.254"],
  ["192.0.2.8/31", "192.0.2.8-192.0.2.9"],
  ["192.0.2.7", "192.0.2.7"],
  ["2001:DB8::/120", "2001:db8::1-2001:db8::fe"],
])("parseIpRange() reads %s as %s", (text, printed) => {
  expect(printIpRange(parseIpRange(text))).toBe(printed);
});

test.each([
  "",
  "-",
  "192.0.2.9-192.0.2.1",
  "192.0.2.1-2001:db8::1",
  "192.0.2.1-20",
  "192.0.2.0/24-192.0.2.9",
])("parseIpRange() refuses %j", (text) => {
  expect(() => parseIpRange(text)).toThrow(
    expect.objectContaining({ code: expect.stringMatching(/^ADDR_/) }),
  );
});

test("a range survives printing, and its CIDRs cover exactly its addresses", async () => {
  const number = fc.bigInt(0n, 600n);
  await fc.assert(
    fc.property(
      fc.constantFrom(4 as const, 6 as const),
      number,
      number,
      number,
      (family, start, more, probe) => {
        const range = { first: ipFromBigInt(family, start), last: ipFromBigInt(family, start + more) };
        const cidrs = rangeCidrs(range);
        const ip = ipFromBigInt(family, probe);
        expect(parseIpRange(printIpRange(range))).toEqual(range);
        expect(cidrs.reduce((sum, cidr) => sum + addressCount(cidr), 0n)).toBe(rangeSize(range));
        expect(cidrs.some((cidr) => cidrContains(cidr, ip))).toBe(rangeContains(range, ip));
      },
    ),
  );
});
