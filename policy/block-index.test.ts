import * as fc from "fast-check";
import { expect, test } from "vitest";
import { cidrContains, cidrFromIp, parseCidr, parseIp } from "../base/addr/index.ts";
import { BlockIndex } from "./block-index.ts";

test("an exception holds only for its own block", () => {
  const wide = { kind: "block", cidr: parseCidr("10.0.0.0/8"), except: [parseCidr("10.1.0.0/16")] } as const;
  const narrow = { kind: "block", cidr: parseCidr("10.1.2.0/24"), except: [] } as const;
  const index = BlockIndex.of({ peers: [wide, narrow], ports: [] });
  const ips = ["10.0.0.1", "10.1.0.1", "10.1.2.1", "::1"];
  expect(ips.map((ip) => index.has(parseIp(ip)))).toEqual([true, false, true, false]);
});

test("has() agrees with a search of all blocks", async () => {
  const ip = fc
    .tuple(fc.constantFrom("10.0.0.", "fd00::"), fc.nat(99))
    .map((parts) => parseIp(parts.join("")));
  const cidr = fc
    .tuple(ip, fc.nat(8))
    .map(([each, bits]) => cidrFromIp(each, (each.includes(":") ? 128 : 32) - bits));
  const block = fc.record({
    kind: fc.constant("block" as const),
    cidr,
    except: fc.array(cidr, { maxLength: 3 }),
  });
  await fc.assert(
    fc.property(fc.array(block), ip, (peers, sought) => {
      const contains = (each: (typeof peers)[number]["cidr"]) => cidrContains(each, sought);
      const isInside = peers.some((each) => contains(each.cidr) && !each.except.some(contains));
      expect(BlockIndex.of({ peers, ports: [] }).has(sought)).toBe(isInside);
    }),
  );
});
