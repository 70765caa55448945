import * as fc from "fast-check";
import { expect, test } from "vitest";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { limitedClients, limitedShownMs, noteLimited, Shares } from "./index.ts";

/** Returns the number of places that the client gets, out of 100 attempts. */
function fill(enter: (attempt: number) => boolean): number {
  return Array.from({ length: 100 }, (_, attempt) => enter(attempt)).filter(Boolean).length;
}

test("a lone client gets all places, and a second one takes its oldest until they are even", () => {
  const displaced: string[] = [];
  const shares = new Shares<string>({ max: 8, displace: (item) => displaced.push(item) });
  expect(fill((n) => shares.enter("a", `a${n}`))).toBe(8);
  expect(fill((n) => shares.enter("b", `b${n}`))).toBe(4);
  expect(displaced).toEqual(["a0", "a1", "a2", "a3"]);
  expect(shares.leave("a", "a0")).toBe(false);
  expect(shares.size).toBe(8);
});

test("each further client gets half of the spare places, and the largest none until the total is below the limit", () => {
  const shares = new Shares({ max: 16 });
  expect(["a", "b", "c", "d"].map((client) => fill(() => shares.enter(client)))).toEqual([16, 4, 2, 1]);
  for (let i = 0; i < 7; i++) shares.leave("a");
  expect(shares.enter("a")).toBe(false);
  shares.leave("a");
  expect(shares.enter("a")).toBe(true);
});

test("urgent work of the largest client leaves spare places to the others", () => {
  const shares = new Shares({ max: 16 });
  expect(fill(() => shares.enter("a", undefined, true))).toBe(20);
  expect(shares.enter("b")).toBe(true);
});

test("the total never exceeds the limit and its spare places, and nothing is refused below the limit", async () => {
  const step = fc.tuple(fc.constantFrom("a", "a", "a", "b", "c"), fc.nat(3), fc.boolean());
  await fc.assert(
    fc.property(fc.array(step, { minLength: 50, maxLength: 200 }), (steps) => {
      const held = new Map<number, readonly [client: string, item: number | undefined]>();
      const shares = new Shares<number>({ max: 6, spare: 3, displace: (id) => held.delete(id) });
      for (const [id, [client, kind, isUrgent]] of steps.entries()) {
        const [oldest] = held;
        const item = kind === 1 ? id : undefined;
        if (kind === 0 && oldest) expect(shares.leave(...oldest[1]) && held.delete(oldest[0])).toBe(true);
        else if (shares.enter(client, item, isUrgent)) held.set(id, [client, item]);
        else expect(held.size).toBeGreaterThanOrEqual(6);
        expect(shares.size).toBe(held.size);
        expect(held.size).toBeLessThanOrEqual(9);
      }
    }),
  );
});

test("a limited client is remembered for a while, unless it held nothing", async () => {
  const clock = new ManualClock();
  const shares = new Shares({ max: 1, onLimited: noteLimited(clock, "things") });
  for (const client of ["a", "a", "b"]) shares.enter(client);
  expect(limitedClients(clock)).toEqual([{ what: "things", client: "a" }]);
  await clock.advance(limitedShownMs);
  expect(limitedClients(clock)).toEqual([]);
});
