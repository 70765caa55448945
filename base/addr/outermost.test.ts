import * as fc from "fast-check";
import { expect, test } from "vitest";
import { cidrContainsCidr, cidrFromIp, parseCidr } from "./cidr.ts";
import { familyBits, ipFromBigInt } from "./ip.ts";
import { outermostCidrs } from "./outermost.ts";

test("drops nested and repeated blocks", () => {
  const blocks = ["10.2.0.0/16", "10.1.0.0/24", "10.1.0.0/16", "10.2.0.0/16"].map(parseCidr);
  expect(outermostCidrs(blocks)).toEqual(["10.2.0.0/16", "10.1.0.0/16"]);
});

test("agrees with a comparison of all pairs", async () => {
  const block = fc
    .tuple(fc.constantFrom(4 as const, 6 as const), fc.bigInt(0n, 63n), fc.nat(6))
    .map(([family, number, hostBits]) =>
      cidrFromIp(ipFromBigInt(family, number), familyBits(family) - hostBits),
    );
  await fc.assert(
    fc.property(fc.uniqueArray(block), (all) => {
      const outer = all.filter((one) => !all.some((other) => other !== one && cidrContainsCidr(other, one)));
      expect(outermostCidrs(all)).toEqual(outer);
    }),
  );
});
