import { BlockList } from "node:net";
import * as fc from "fast-check";
import ipaddr from "ipaddr.js";
import { describe, expect, test } from "vitest";
import {
  addressCount,
  type Cidr,
  cidrContains,
  cidrContainsCidr,
  cidrFamily,
  cidrFirst,
  cidrFromIp,
  cidrLast,
  cidrNth,
  cidrOverlaps,
  cidrPrefix,
  type Family,
  familyBits,
  familyOf,
  hostCidr,
  type Ip,
  ipAdd,
  ipFromBytes,
  ipToBigInt,
  parseCidr,
  parseIp,
  parseIpWithPrefix,
  subnetAt,
  subnetCount,
  subnets,
} from "./index.ts";

const outOfRange = expect.objectContaining({ code: "ADDR_OUT_OF_RANGE" });
const invalid = expect.objectContaining({ code: "ADDR_INVALID_CIDR" });
const many = { numRuns: 3000 };

function ipOf(family: Family): fc.Arbitrary<Ip> {
  const length = familyBits(family) / 8;
  // Few distinct bytes, so that two addresses often share a long prefix.
  return fc
    .array(fc.constantFrom(0, 1, 0x7f, 0x80, 0xff), { minLength: length, maxLength: length })
    .map((bytes) => ipFromBytes(Uint8Array.from(bytes)));
}
const family = fc.constantFrom<Family>(4, 6);
const ip = family.chain(ipOf);
function cidrOf(family: Family): fc.Arbitrary<Cidr> {
  return fc.tuple(ipOf(family), fc.nat(familyBits(family))).map(([ip, prefix]) => cidrFromIp(ip, prefix));
}
const cidr = family.chain(cidrOf);
/** A block and an address inside it or just outside it. */
const close = cidr.chain((cidr) =>
  fc.tuple(
    fc.constant(cidr),
    fc.oneof(
      ip,
      fc.bigInt(0n, addressCount(cidr) - 1n).map((offset) => cidrNth(cidr, offset)),
      fc.constantFrom(-1n, addressCount(cidr)).map((delta) => {
        const value = ipToBigInt(cidrFirst(cidr)) + delta;
        const end = 1n << BigInt(familyBits(cidrFamily(cidr)));
        return value < 0n || value >= end ? cidrFirst(cidr) : ipAdd(cidrFirst(cidr), delta);
      }),
    ),
  ),
);

describe("parseCidr()", () => {
  test("returns the block in canonical form", () => {
    const block = parseCidr("10.1.0.0/16");
    expect(block).toBe("10.1.0.0/16");
    expect(cidrContains(block, parseIp("10.1.2.3"))).toBe(true);
    expect(cidrContains(block, parseIp("10.2.0.1"))).toBe(false);
    expect(() => parseCidr("10.1.2.3/16")).toThrow("write 10.1.0.0/16");
  });

  test("parses its own output and rejects bits set beyond the prefix", async () => {
    await fc.assert(
      fc.property(ip, fc.nat(128), (ip, prefix) => {
        fc.pre(prefix <= familyBits(familyOf(ip)));
        const block = cidrFromIp(ip, prefix);
        expect(parseCidr(block)).toBe(block);
        expect(parseIpWithPrefix(`${ip}/${prefix}`)).toEqual({ ip, prefix });
        if (cidrFirst(block) === ip) expect(parseCidr(`${ip}/${prefix}`)).toBe(block);
        else expect(() => parseCidr(`${ip}/${prefix}`)).toThrow(`write ${block}`);
      }),
      many,
    );
  });

  test("normalises the address part", () => {
    expect(parseCidr("FD00:0:0::/48")).toBe("fd00::/48");
    expect(parseIpWithPrefix("FD00::0001/64")).toEqual({ ip: "fd00::1", prefix: 64 });
  });

  test.each([
    "",
    "/",
    "10.0.0.0",
    "10.0.0.0/",
    "/8",
    "10.0.0.0/33",
    "10.0.0.0/08",
    "10.0.0.0/+8",
    "10.0.0.0/8 ",
    "10.0.0.0/-1",
    "10.0.0.0/8/8",
    "10.0.0/8",
    "::/129",
    "::/1e1",
    "::/0x8",
    "10.0.0.0/255.0.0.0",
    "fe80::%eth0/64",
    "10.0.0.1/8",
  ])("rejects %j", (text) => {
    expect(() => parseCidr(text)).toThrow(invalid);
  });

  test("rejects any invalid text with its own error code", async () => {
    await fc.assert(
      fc.property(
        fc.oneof(
          fc.string(),
          fc.tuple(fc.string(), fc.nat(200)).map((parts) => parts.join("/")),
        ),
        (text) => {
          try {
            parseCidr(text);
          } catch (error) {
            expect(error).toEqual(invalid);
          }
        },
      ),
    );
  });
});

describe("a block", () => {
  test("has the first and last address that ipaddr.js computes", async () => {
    await fc.assert(
      fc.property(cidr, (cidr) => {
        const reference = cidrFamily(cidr) === 4 ? ipaddr.IPv4 : ipaddr.IPv6;
        expect(parseIp(reference.networkAddressFromCIDR(cidr).toString())).toBe(cidrFirst(cidr));
        expect(parseIp(reference.broadcastAddressFromCIDR(cidr).toString())).toBe(cidrLast(cidr));
        expect(ipToBigInt(cidrLast(cidr)) - ipToBigInt(cidrFirst(cidr)) + 1n).toBe(addressCount(cidr));
      }),
      many,
    );
  });

  test("contains the addresses that node:net's BlockList and ipaddr.js say it contains", async () => {
    await fc.assert(
      fc.property(close, ([cidr, ip]) => {
        const [address, prefix] = ipaddr.parseCIDR(cidr);
        const parsed = ipaddr.parse(ip);
        const same = address.kind() === parsed.kind();
        expect(cidrContains(cidr, ip)).toBe(same && parsed.match(address, prefix));
        // BlockList treats a mapped address as IPv4, so the comparison stays within one family.
        if (!same) return;
        const list = new BlockList();
        const type = cidrFamily(cidr) === 4 ? "ipv4" : "ipv6";
        list.addSubnet(cidrFirst(cidr), prefix, type);
        if (!ip.startsWith("::ffff:")) expect(list.check(ip, type)).toBe(cidrContains(cidr, ip));
      }),
      many,
    );
  });

  test("numbers its addresses: cidrNth() counts from the first one and rejects offsets outside the block", async () => {
    await fc.assert(
      fc.property(close, ([cidr, ip]) => {
        if (cidrContains(cidr, ip))
          expect(cidrNth(cidr, ipToBigInt(ip) - ipToBigInt(cidrFirst(cidr)))).toBe(ip);
        expect(() => cidrNth(cidr, addressCount(cidr))).toThrow(outOfRange);
        expect(() => cidrNth(cidr, -1)).toThrow(outOfRange);
        expect(() => cidrNth(cidr, 0.5)).toThrow(outOfRange);
      }),
    );
  });

  test("contains another block exactly when it contains its first and last address, and overlaps when it contains either", async () => {
    const pair = fc.oneof(
      fc.tuple(cidr, cidr),
      family.chain((family) => fc.tuple(cidrOf(family), cidrOf(family))),
    );
    await fc.assert(
      fc.property(pair, ([a, b]) => {
        const contains = cidrContains(a, cidrFirst(b)) && cidrContains(a, cidrLast(b));
        expect(cidrContainsCidr(a, b)).toBe(contains);
        const apart =
          cidrFamily(a) !== cidrFamily(b) ||
          ipToBigInt(cidrLast(a)) < ipToBigInt(cidrFirst(b)) ||
          ipToBigInt(cidrLast(b)) < ipToBigInt(cidrFirst(a));
        expect(cidrOverlaps(a, b)).toBe(!apart);
        expect(cidrOverlaps(b, a)).toBe(!apart);
      }),
      many,
    );
  });

  test("of one address is a host block", async () => {
    await fc.assert(
      fc.property(ip, (ip) => {
        const block = hostCidr(ip);
        expect([cidrFirst(block), cidrLast(block), addressCount(block), parseCidr(block)]).toEqual([
          ip,
          ip,
          1n,
          block,
        ]);
      }),
    );
  });

  test("rejects prefix lengths that are invalid for its family", () => {
    for (const prefix of [-1, 33, 8.5, Number.NaN]) {
      expect(() => cidrFromIp(parseIp("10.0.0.1"), prefix)).toThrow(outOfRange);
      expect(() => subnetCount(parseCidr("10.0.0.0/8"), prefix)).toThrow(outOfRange);
    }
  });
});

describe("subnets", () => {
  test("divide a block into equal blocks without gap or overlap", async () => {
    await fc.assert(
      fc.property(cidr, fc.nat(6), (cidr, extraBits) => {
        const prefix = Math.min(cidrPrefix(cidr) + extraBits, familyBits(cidrFamily(cidr)));
        const blocks = [...subnets(cidr, prefix)];
        expect(BigInt(blocks.length)).toBe(subnetCount(cidr, prefix));
        expect([cidrFirst(blocks[0] as Cidr), cidrLast(blocks.at(-1) as Cidr)]).toEqual([
          cidrFirst(cidr),
          cidrLast(cidr),
        ]);
        for (const [index, block] of blocks.entries()) {
          expect(parseCidr(block)).toBe(block);
          expect(cidrPrefix(block)).toBe(prefix);
          const next = blocks[index + 1];
          if (next) expect(ipAdd(cidrLast(block), 1)).toBe(cidrFirst(next));
        }
      }),
    );
  });

  test("can be addressed by number when there are too many to list", () => {
    const pool = parseCidr("fd00::/8");
    expect(subnetCount(pool, 122)).toBe(1n << 114n);
    expect(subnetAt(pool, 122, (1n << 114n) - 1n)).toBe("fdff:ffff:ffff:ffff:ffff:ffff:ffff:ffc0/122");
    expect(() => subnetAt(pool, 122, 1n << 114n)).toThrow(outOfRange);
    expect(() => subnetAt(pool, 122, -1)).toThrow(outOfRange);
    expect(() => subnetAt(pool, 7, 0)).toThrow(outOfRange);
  });
});
