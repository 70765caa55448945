import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { ipFromBytes, parseCidr, reverseName } from "../../base/addr/index.ts";
import { parseReverseName, reverseZone } from "./reverse-answers.ts";

describe("reverse names", () => {
  test("list the bytes of an address backwards", () => {
    expect(parseReverseName("7.2.0.192.in-addr.arpa".split("."))).toBe("192.0.2.7");
  });

  test("return the address from which they were made", async () => {
    const bytes = fc.oneof(
      fc.uint8Array({ minLength: 4, maxLength: 4 }),
      fc.uint8Array({ minLength: 16, maxLength: 16 }),
    );
    await fc.assert(
      fc.property(bytes.map(ipFromBytes), (ip) => {
        expect(parseReverseName(reverseName(ip).split("."))).toBe(ip);
      }),
    );
  });

  test.each([
    "in-addr.arpa",
    "1.10.in-addr.arpa",
    "1.2.3.4.5.in-addr.arpa",
    "01.2.3.4.in-addr.arpa",
    "256.2.3.4.in-addr.arpa",
    "1.2.3.4.ip6.arpa",
    "1.2.3.4.example",
  ])("%s does not contain an address", (name) => {
    expect(parseReverseName(name.split("."))).toBeUndefined();
  });

  test.each([
    ["10.1.0.0/16", "1.10.in-addr.arpa"],
    ["10.1.16.0/20", "1.10.in-addr.arpa"],
    ["10.1.2.0/24", "2.1.10.in-addr.arpa"],
    ["fd00:1234::/32", "4.3.2.1.0.0.d.f.ip6.arpa"],
  ])("the zone of %s is %s", (pool, zone) => {
    expect(reverseZone(parseCidr(pool))).toBe(zone);
  });
});
