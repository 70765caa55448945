import * as fc from "fast-check";
import { expect, test } from "vitest";
import { type Family, type Ip, parseIp, parseIpRange } from "../../base/addr/index.ts";
import { grantedAlready, planClaim, publicAddressesMax } from "./plan-claim.ts";
import type { PublicRecord } from "./public-record.ts";

function book(...ranges: readonly string[]) {
  const records = new Map<Ip, PublicRecord>();
  const facts = { ranges: ranges.map(parseIpRange), records, nodes: new Map([[parseIp("192.0.2.9"), "h1"]]) };
  let nowMs = 0;
  const claim = (owner: string, families: readonly Family[], ...wished: readonly string[]) => {
    const plan = planClaim(owner, { families, wished: wished.map((ip) => parseIp(ip)) }, facts, nowMs++, {
      tenant: undefined,
      reserved: new Set(),
    });
    for (const [ip, record] of plan.writes)
      if (record) records.set(ip, record);
      else records.delete(ip);
    return plan;
  };
  return { facts, claim };
}

test("an owner gets one address per family, and a second claim writes nothing", () => {
  const { claim } = book("192.0.2.1", "2001:db8::1");
  expect(claim("a", [6, 4]).addresses).toEqual(["2001:db8::1", "192.0.2.1"]);
  expect(claim("a", [6, 4]).writes.size).toBe(0);
});

test("a released address returns to its owner, and goes to another one only when none is left, the oldest first", () => {
  const { claim } = book("192.0.2.1-192.0.2.3");
  const [a, b] = ["a", "b"].map((owner) => claim(owner, [4]).addresses);
  for (const owner of ["b", "a"]) claim(owner, []);
  expect([a, b]).not.toContainEqual(claim("c", [4]).addresses);
  expect(claim("d", [4]).addresses).toEqual(b);
  expect(claim("a", [4]).addresses).toEqual(a);
  expect(claim("e", [4]).refusal).toEqual({
    summary: "the public range 192.0.2.1-192.0.2.3 is exhausted",
    fix: "add a range to --public-range",
  });
});

test.each([
  ["192.0.2.8", "192.0.2.8 belongs to other"],
  ["192.0.2.9", "192.0.2.9 is the address of node h1"],
  ["192.0.2.99", "192.0.2.99 is in no public range"],
])("a wish for %s is refused, and the owner keeps its address", (wished, refusal) => {
  const { claim } = book("192.0.2.8-192.0.2.10");
  claim("other", [4], "192.0.2.8");
  expect(claim("a", [4], wished)).toMatchObject({
    addresses: [],
    refusal: { summary: expect.stringContaining(refusal) },
  });
  expect(claim("a", [4]).addresses).toEqual(["192.0.2.10"]);
  expect(claim("a", [4], wished).addresses).toEqual(["192.0.2.10"]);
});

test("an owner moves when its range is replaced, and is told of a family without one", () => {
  const { facts, claim } = book("192.0.2.1");
  claim("a", [4]);
  facts.ranges = [parseIpRange("192.0.2.2")];
  expect(claim("a", [4, 6])).toMatchObject({
    addresses: ["192.0.2.2"],
    refusal: { summary: expect.stringContaining("no public IPv6 range") },
  });
});

test("records never exceed the limit", () => {
  const { facts, claim } = book("2001:db8::/64");
  for (let i = 0; i < publicAddressesMax; i++)
    facts.records.set(parseIp(`2001:db8::1:${i}`), { owner: `${i}` });
  expect(claim("a", [6]).refusal?.summary).toContain(`maximum of ${publicAddressesMax}`);
  claim("0", []);
  expect(claim("a", [6]).addresses).toHaveLength(1);
  expect(facts.records.size).toBe(publicAddressesMax);
});

test("grantedAlready() recognises exactly the claims that are granted without a write", async () => {
  const step = fc.record({
    owner: fc.constantFrom("a", "b"),
    families: fc.shuffledSubarray<Family>([4, 6]),
    wished: fc.subarray(["192.0.2.7", "192.0.2.8", "192.0.2.9", "2001:db8::1"]),
    ranges: fc.constantFrom(["192.0.2.7-192.0.2.9", "2001:db8::1"], ["192.0.2.8"]),
  });
  await fc.assert(
    fc.property(fc.array(step), (steps) => {
      const { facts, claim } = book();
      for (const { owner, families, wished, ranges } of steps.flatMap((each) => [each, each])) {
        facts.ranges = ranges.map(parseIpRange);
        const held = [...facts.records].flatMap(([ip, each]) =>
          each.owner === owner && each.releasedAtMs === undefined ? ip : [],
        );
        const kept = grantedAlready({ families, wished: wished.map((ip) => parseIp(ip)) }, held, facts);
        const { addresses, writes, refusal } = claim(owner, families, ...wished);
        expect(kept).toEqual(writes.size === 0 && !refusal ? addresses : undefined);
      }
    }),
  );
});
