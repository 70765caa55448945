import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { type Fqdn, fqdnLabels, ipFromBytes, isHostLabel, parseFqdn, parseIp, reverseName } from "./index.ts";

const invalid = expect.objectContaining({ code: "ADDR_INVALID_NAME" });
const printable = fc.integer({ min: 0x21, max: 0x7e }).map((code) => String.fromCharCode(code));
const label = fc
  .array(
    printable.filter((character) => character !== "."),
    { minLength: 1, maxLength: 63 },
  )
  .map((characters) => characters.join(""));
const name = fc
  .array(label, { minLength: 1, maxLength: 6 })
  .map((labels) => labels.join("."))
  .filter((text) => text.length <= 253);

describe("parseFqdn()", () => {
  test("returns the name in lower case without its last dot", () => {
    expect(parseFqdn("Web.Service.Consul.")).toBe("web.service.consul");
    expect(() => parseFqdn("web..consul")).toThrow(invalid);
  });

  test("converts to lower case, drops one trailing dot and parses its own output", async () => {
    await fc.assert(
      fc.property(name, fc.boolean(), (text, dot) => {
        const fqdn = parseFqdn(dot ? `${text}.` : text);
        expect(fqdn).toBe(text.toLowerCase());
        expect(parseFqdn(fqdn)).toBe(fqdn);
        expect(fqdnLabels(fqdn).join(".")).toBe(fqdn);
      }),
    );
  });

  test("returns only names that DNS can carry and rejects the rest with its own error code", async () => {
    const text = fc.oneof(
      fc.string(),
      fc.string({ unit: "binary" }),
      fc.array(label, { maxLength: 8 }).map((l) => l.join(".")),
    );
    await fc.assert(
      fc.property(text, (text) => {
        let fqdn: Fqdn;
        try {
          fqdn = parseFqdn(text);
        } catch (error) {
          expect(error).toEqual(invalid);
          return;
        }
        const wireBytes = fqdnLabels(fqdn).reduce((bytes, label) => bytes + 1 + Buffer.byteLength(label), 1);
        expect(wireBytes).toBeLessThanOrEqual(255);
        for (const label of fqdnLabels(fqdn)) expect(label).toMatch(/^[\x21-\x7e]{1,63}$/);
      }),
      { numRuns: 2000 },
    );
  });

  test("accepts names and labels up to their length limits", () => {
    const labels = (...lengths: number[]) => lengths.map((length) => "a".repeat(length)).join(".");
    expect(parseFqdn(labels(63, 63, 63, 61))).toHaveLength(253);
    expect(parseFqdn(`${labels(63, 63, 63, 61)}.`)).toHaveLength(253);
    expect(() => parseFqdn(labels(63, 63, 63, 62))).toThrow(invalid);
    expect(() => parseFqdn(labels(64))).toThrow(invalid);
  });

  test("parses the root from both of its notations", () => {
    expect([parseFqdn(""), parseFqdn("."), fqdnLabels(parseFqdn("."))]).toEqual(["", "", []]);
  });

  test.each(["..", ".a", "a..b", "a..", "a b", "a\n", "ä", "web\u200b", "\u212aube", "a\u0000"])(
    "refuses %j",
    (text) => {
      expect(() => parseFqdn(text)).toThrow(invalid);
    },
  );
});

describe("names", () => {
  test.each([
    ["web", true],
    ["Web-1", true],
    ["1", true],
    ["-a", false],
    ["a-", false],
    ["a_b", false],
    ["", false],
    ["a".repeat(63), true],
    ["a".repeat(64), false],
    ["ä", false],
    ["a\n", false],
  ])("isHostLabel(%j) is %s", (text, expected) => {
    expect(isHostLabel(text)).toBe(expected);
  });

  test("of reverse zones hold each byte or nibble, last first", async () => {
    expect(reverseName(parseIp("192.0.2.5"))).toBe("5.2.0.192.in-addr.arpa");
    expect(reverseName(parseIp("2001:db8::567:89ab"))).toBe(
      "b.a.9.8.7.6.5.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.8.b.d.0.1.0.0.2.ip6.arpa",
    );
    await fc.assert(
      fc.property(fc.uint8Array({ minLength: 16, maxLength: 16 }), (bytes) => {
        const name = reverseName(ipFromBytes(bytes));
        expect(parseFqdn(name)).toBe(name);
        expect(fqdnLabels(name).slice(0, 32).toReversed().join("")).toBe(Buffer.from(bytes).toString("hex"));
      }),
    );
  });
});
