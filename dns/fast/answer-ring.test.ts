/** The ring compared with a simple list of positions, and the choice of answers to evict. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { AnswerRing, type RingBounds, unitBytes, usesBuffer } from "./answer-ring.ts";
import { Dependents } from "./dependents.ts";

function setUp(bounds: RingBounds) {
  const buffer = usesBuffer(bounds);
  const uses = new Uint8Array(buffer);
  const ring = new AnswerRing(bounds, buffer);
  /** Position → size in bytes. */
  const stored = new Map<number, number>();
  const take = (bytes: number) => {
    const evicted: number[] = [];
    const at = ring.take(bytes, (place) => {
      evicted.push(place);
      if (!stored.delete(place)) throw new Error(`${place} is nobody's`);
    });
    if (at >= 0) stored.set(at, bytes);
    return { at, evicted };
  };
  const free = (place: number) => {
    if (stored.delete(place)) ring.free(place);
  };
  const use = (place: number) => void uses.fill(1, place / unitBytes, place / unitBytes + 1);
  return { ring, stored, take, free, use };
}

describe("the ring", () => {
  test("a full ring evicts an answer that nobody requested", () => {
    const { take, use } = setUp({ entriesMax: 2, bytesMax: 1024 });
    const requested = take(64).at;
    const other = take(64).at;
    use(requested);
    expect(take(64).evicted).toEqual([other]);
  });

  test("never assigns the same space twice, respects both limits, and accepts everything that fits", async () => {
    const step = fc.oneof(
      {
        weight: 6,
        arbitrary: fc.record({
          kind: fc.constant("take" as const),
          number: fc.integer({ min: 1, max: 700 }),
        }),
      },
      { weight: 2, arbitrary: fc.record({ kind: fc.constant("free" as const), number: fc.nat(40) }) },
      { weight: 3, arbitrary: fc.record({ kind: fc.constant("use" as const), number: fc.nat(40) }) },
      { weight: 1, arbitrary: fc.record({ kind: fc.constant("clear" as const), number: fc.constant(0) }) },
    );
    const bounds = fc.record({
      entriesMax: fc.integer({ min: 1, max: 30 }),
      bytesMax: fc.integer({ min: 64, max: 4096 }),
    });
    await fc.assert(
      fc.property(bounds, fc.array(step, { maxLength: 150 }), (limits, steps) => {
        const { ring, stored, take, free, use } = setUp(limits);
        for (const { kind, number } of steps) {
          const place = [...stored.keys()][number];
          if (kind === "free" && place !== undefined) free(place);
          if (kind === "use" && place !== undefined) use(place);
          if (kind === "clear") {
            ring.clear();
            stored.clear();
          }
          if (kind === "take") {
            const { at } = take(number);
            const unitsMax = Math.floor(limits.bytesMax / unitBytes);
            expect(at >= 0).toBe(Math.ceil(number / unitBytes) <= unitsMax);
          }
          expect(stored.size).toBeLessThanOrEqual(limits.entriesMax);
          let end = 0;
          for (const [from, bytes] of [...stored].sort(([a], [b]) => a - b)) {
            expect(from).toBeGreaterThanOrEqual(end);
            end = from + bytes;
          }
          expect(end).toBeLessThanOrEqual(limits.bytesMax);
        }
      }),
      { numRuns: 500 },
    );
  });

  test("evicts nothing while there is free space", () => {
    const { take } = setUp({ entriesMax: 1000, bytesMax: 100 * 64 });
    for (let i = 0; i < 100; i++) expect(take(64).evicted).toEqual([]);
    expect(take(64).evicted).toHaveLength(1);
  });

  test.each([
    ["entries", { entriesMax: 64, bytesMax: 1 << 20 }],
    ["bytes", { entriesMax: 1000, bytesMax: 64 * 64 }],
  ])("at the limit of %s, requested answers stay and others are evicted", (_, bounds) => {
    const { take, use, stored } = setUp(bounds);
    const hot = Array.from({ length: 16 }, () => take(64).at);
    for (let i = 0; i < 1000; i++) {
      for (const place of hot) use(place);
      take(64);
    }
    for (const place of hot) expect(stored.has(place)).toBe(true);
    expect(stored.size).toBe(64);
    for (let i = 0; i < 200; i++) take(64);
    expect(take(64).evicted).toHaveLength(1);
  });

  test("a large answer replaces a few adjacent ones, not many", () => {
    const { take, use, stored } = setUp({ entriesMax: 10_000, bytesMax: 1000 * 64 });
    for (let i = 0; i < 1000; i++) take(64);
    let random = 1;
    for (let i = 0; i < 300; i++) {
      for (const place of stored.keys()) {
        random = (random * 48_271) % 0x7fffffff;
        if (random % 10 < 8) use(place);
      }
      expect(take(256).evicted.length).toBeLessThanOrEqual(4);
    }
    expect(stored.size).toBeGreaterThan(250);
  });

  test("free space is used before any answer is evicted", () => {
    const { take, free, stored } = setUp({ entriesMax: 1000, bytesMax: 100 * 64 });
    const places = Array.from({ length: 100 }, () => take(64).at);
    for (const place of places.slice(0, 10)) free(place);
    for (let i = 0; i < 10; i++) expect(take(64).evicted).toEqual([]);
    expect(stored.size).toBe(100);
  });
});

test("an evicted answer leaves nothing behind, and its sources still find the others", () => {
  const dependents = new Dependents();
  dependents.add(0, ["service/web", "nodes", "nodes"]);
  dependents.add(64, ["service/web"]);
  expect(dependents.of("service/web")).toEqual([0, 64]);
  dependents.delete(0);
  expect(dependents.of("service/web")).toEqual([64]);
  expect(dependents.of("nodes")).toEqual([]);
  dependents.delete(64);
  expect(dependents.size).toBe(0);
});
