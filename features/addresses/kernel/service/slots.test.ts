import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { hashedSlots, serviceSlots, weightedSlots } from "./slots.ts";

const targets = (count: number, weight = 1) =>
  Array.from({ length: count }, (_, i) => ({ key: `instance/web/n${i}/web-${i}`, weight }));

/** Number of slots by instance. */
function shares(slots: readonly { readonly key: string }[]): ReadonlyMap<string, number> {
  return new Map([...Map.groupBy(slots, ({ key }) => key)].map(([key, all]) => [key, all.length]));
}

describe("weightedSlots()", () => {
  test("returns each instance once if all weights are equal, however large", () => {
    expect(weightedSlots(targets(3, 10))).toEqual(targets(3, 10));
    expect(weightedSlots(targets(200))).toHaveLength(200);
    expect(weightedSlots([])).toEqual([]);
  });

  test("repeats instances in proportion to their weights, within the limit", async () => {
    const weight = fc.integer({ min: 1, max: 65_535 });
    await fc.assert(
      fc.property(fc.array(weight, { minLength: 1, maxLength: 30 }), (weights) => {
        const all = weights.map((each, i) => ({ key: `${i}`, weight: each }));
        const slots = weightedSlots(all);
        expect(shares(slots).size).toBe(all.length);
        expect(slots.length).toBeLessThanOrEqual(serviceSlots.slotsMax + all.length);
      }),
    );
    expect([...shares(weightedSlots([...targets(1, 2), { key: "b", weight: 4 }])).values()]).toEqual([1, 2]);
  });
});

describe("hashedSlots()", () => {
  test("gives all instances a similar share, by weight", () => {
    for (const count of [2, 3, 8]) {
      const each = serviceSlots.stickySlots / count;
      for (const share of shares(hashedSlots(targets(count))).values()) {
        expect(share).toBeGreaterThan(each * 0.5);
        expect(share).toBeLessThan(each * 1.6);
      }
    }
    const [light = 0, heavy = 0] = shares(hashedSlots([...targets(1), { key: "b", weight: 3 }])).values();
    expect(Math.max(light, heavy) / Math.min(light, heavy)).toBeGreaterThan(2);
  });

  test("moves only the slots of a lost instance", () => {
    const [lost, ...others] = targets(5);
    const before = hashedSlots([...others, ...(lost ? [lost] : [])]);
    const after = hashedSlots(others);
    for (const [slot, { key }] of before.entries()) if (key !== lost?.key) expect(after[slot]?.key).toBe(key);
  });
});
