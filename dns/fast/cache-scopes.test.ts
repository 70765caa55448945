import * as fc from "fast-check";
import { expect, test } from "vitest";
import { cidrContains, ipFromBytes, ipToBytes, parseCidr } from "../../base/addr/index.ts";
import { scopeOf, scopeRanges } from "./cache-scopes.ts";

test("scopeOf() finds the pool that contains an address, in both families", async () => {
  const poolsByScope = [["10.2.0.0/23", "a00::/16"], ["10.0.0.0/16"], ["10.2.2.0/31", "a02:200::/24"]].map(
    (pools) => pools.map(parseCidr),
  );
  const ranges = scopeRanges(poolsByScope);
  const bytes = (length: number) =>
    fc.array(fc.constantFrom(0, 1, 2, 255), { minLength: length, maxLength: length });
  await fc.assert(
    fc.property(fc.oneof(bytes(3), bytes(15)), (rest) => {
      const ip = ipFromBytes(Uint8Array.of(10, ...rest));
      const address = ipToBytes(ip);
      const expected = poolsByScope.findIndex((pools) => pools.some((pool) => cidrContains(pool, ip))) + 1;
      expect(scopeOf({ bytes: Uint8Array.of(7, ...address), at: 1, length: address.length }, ranges)).toBe(
        expected,
      );
    }),
  );
});
