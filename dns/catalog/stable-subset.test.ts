/** Properties of the stable subset. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { stableSubset } from "./stable-subset.ts";

const items = fc.uniqueArray(fc.string({ minLength: 1, maxLength: 12 }), { minLength: 1, maxLength: 60 });
const same = (item: string) => item;

test("a client gets the same two of four instances each time", () => {
  const subset = () => stableSubset(["a", "b", "c", "d"], 2, "10.0.0.1", same);
  expect(subset()).toHaveLength(2);
  expect(subset()).toEqual(subset());
});

test("the subset has the requested size, keeps the given order, and is the same for one client whatever the input order", async () => {
  await fc.assert(
    fc.property(items, fc.nat(70), fc.string(), (all, count, client) => {
      const part = stableSubset(all, count, client, same);
      expect(part).toHaveLength(count === 0 ? all.length : Math.min(count, all.length));
      expect(part).toEqual(all.filter((item) => part.includes(item)));
      expect(stableSubset(all.toReversed(), count, client, same).toSorted()).toEqual(part.toSorted());
    }),
  );
});

test("adding or removing an instance changes at most one member", async () => {
  await fc.assert(
    fc.property(items, fc.integer({ min: 1, max: 20 }), fc.string(), fc.nat(), (all, count, client, pick) => {
      const gone = all[pick % all.length];
      const before = stableSubset(all, count, client, same);
      const after = stableSubset(
        all.filter((item) => item !== gone),
        count,
        client,
        same,
      );
      expect(before.filter((item) => !after.includes(item))).toEqual(before.filter((item) => item === gone));
      expect(after.filter((item) => !before.includes(item)).length).toBeLessThanOrEqual(
        before.includes(gone ?? "") ? 1 : 0,
      );
    }),
  );
});

test("many clients together use all instances, each about equally often", () => {
  const all = Array.from({ length: 20 }, (_, i) => `node-${i}/web`);
  const uses = new Map(all.map((item) => [item, 0]));
  for (let client = 0; client < 2000; client++)
    for (const item of stableSubset(all, 4, `10.0.${client >> 8}.${client & 255}`, same))
      uses.set(item, (uses.get(item) ?? 0) + 1);
  for (const count of uses.values()) {
    expect(count).toBeGreaterThan(300);
    expect(count).toBeLessThan(500);
  }
});
