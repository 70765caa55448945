import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { isLinkLocal, linkLocalFromMac, macFromBytes, macToBytes, parseMac, privateMac } from "./index.ts";

const invalid = expect.objectContaining({ code: "ADDR_INVALID_MAC" });
const six = fc.uint8Array({ minLength: 6, maxLength: 6 }).filter((bytes) => bytes.some((byte) => byte !== 0));

describe("Mac", () => {
  test("is written in lower case with colons", () => {
    expect(parseMac("02-42-AC-11-00-02")).toBe("02:42:ac:11:00:02");
  });

  test("has one canonical text: every notation of an address parses to it", async () => {
    await fc.assert(
      fc.property(six, (bytes) => {
        const mac = macFromBytes(bytes);
        for (const text of [mac, mac.toUpperCase(), mac.replaceAll(":", "-")])
          expect(parseMac(text)).toBe(mac);
        expect(macToBytes(mac)).toEqual(bytes);
      }),
    );
  });

  test.each([
    "",
    "02:42:ac:11:00",
    "02:42:ac:11:00:02:03",
    "02:42-ac:11:00:02",
    "0242ac110002",
    "0242.ac11.0002",
    "2:42:ac:11:0:2",
    "02:42:ac:11:00:0g",
    " 02:42:ac:11:00:02",
    "02:42:ac:11:00:02\n",
    "00:00:00:00:00:00",
  ])("rejects %j", (text) => {
    expect(() => parseMac(text)).toThrow(invalid);
  });

  test("generated from random bytes is always unicast and locally administered", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ minLength: 6, maxLength: 32 }), (bytes) => {
        const before = Uint8Array.from(bytes);
        const mac = macToBytes(privateMac(bytes));
        expect((mac[0] as number) & 3).toBe(2);
        expect([...mac.subarray(1)]).toEqual([...bytes.subarray(1, 6)]);
        expect(bytes).toEqual(before);
      }),
    );
    expect(() => privateMac(new Uint8Array(5))).toThrow(invalid);
  });

  test("produces the link-local address of RFC 4291 appendix A", async () => {
    expect(linkLocalFromMac(parseMac("34:56:78:9a:bc:de"))).toBe("fe80::3656:78ff:fe9a:bcde");
    await fc.assert(fc.property(six, (bytes) => isLinkLocal(linkLocalFromMac(macFromBytes(bytes)))));
  });
});
