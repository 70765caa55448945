/** Flap damping: a table of times, and properties. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { MemoryCatalog } from "../../test/fakes/memory-catalog.ts";
import type { CatalogChange, ServiceInstance } from "./catalog-reader.ts";
import { DampedCatalog } from "./damped-catalog.ts";
import {
  dampingDefaults,
  type FlapRecord,
  firstSeen,
  observe,
  penaltyAt,
  suppressedForMs,
} from "./flap-damping.ts";

const policy = { ...dampingDefaults, enabled: true };

describe("the penalty", () => {
  test("three failures in a minute suppress an instance, two do not, and it returns when the penalty has fallen to the reuse threshold", () => {
    let record = firstSeen(true, 0);
    for (const atMs of [0, 10_000]) {
      record = observe(record, false, atMs, policy);
      record = observe(record, true, atMs + 5000, policy);
    }
    expect(record.suppressed).toBe(false);
    record = observe(observe(record, false, 20_000, policy), true, 25_000, policy);
    expect(record.suppressed).toBe(true);
    const leftMs = suppressedForMs(record, 25_000, policy);
    expect(penaltyAt(record, 25_000 + leftMs, policy)).toBeCloseTo(policy.reuseBelow, 3);
    expect(observe(record, true, 25_000 + leftMs + 1, policy).suppressed).toBe(false);
    expect(suppressedForMs(record, 25_000 + leftMs + 1, policy)).toBe(0);
  });

  const steps = fc.array(fc.record({ up: fc.boolean(), waitMs: fc.nat(100_000) }), { maxLength: 60 });
  const played = (all: readonly { readonly up: boolean; readonly waitMs: number }[]) => {
    let nowMs = 0;
    let record: FlapRecord = firstSeen(true, 0);
    for (const { up, waitMs } of all) {
      nowMs += waitMs;
      record = observe(record, up, nowMs, policy);
    }
    return { record, nowMs };
  };

  test("a stable instance is never suppressed for longer than suppressedMaxMs, whatever happened before", async () => {
    await fc.assert(
      fc.property(steps, (all) => {
        const { record, nowMs } = played(all);
        expect(suppressedForMs(record, nowMs, policy)).toBeLessThanOrEqual(policy.suppressedMaxMs + 1);
      }),
    );
  });

  test("a thousand failures in one second do not suppress it for longer either", () => {
    let record = firstSeen(true, 0);
    for (let atMs = 0; atMs < 1000; atMs++)
      record = observe(observe(record, false, atMs, policy), true, atMs, policy);
    expect(suppressedForMs(record, 1000, policy)).toBeGreaterThan(policy.suppressedMaxMs - 1100);
    expect(suppressedForMs(record, 1000, policy)).toBeLessThanOrEqual(policy.suppressedMaxMs);
  });

  test("only failures add a penalty, so an instance that never failed is never suppressed", async () => {
    await fc.assert(
      fc.property(steps, (all) => {
        const firstUp = all.findIndex(({ up }) => up);
        const climbs = all.map((step, i) => ({ ...step, up: i >= firstUp && firstUp >= 0 }));
        let record = firstSeen(false, 0);
        let nowMs = 0;
        for (const { up, waitMs } of climbs) {
          nowMs += waitMs;
          record = observe(record, up, nowMs, policy);
        }
        expect(record).toMatchObject({ penalty: 0, suppressed: false });
      }),
    );
  });

  test("more frequent observations change nothing", async () => {
    await fc.assert(
      fc.property(steps, fc.nat(1000), (all, moreMs) => {
        const { record, nowMs } = played(all);
        const looked = observe(record, record.up, nowMs + moreMs, policy);
        expect(penaltyAt(looked, nowMs + 5000, policy)).toBeCloseTo(
          penaltyAt(record, nowMs + 5000, policy),
          6,
        );
      }),
    );
  });
});

describe("a damped catalog", () => {
  const instance = (n: number, status: ServiceInstance["status"], meta = {}): ServiceInstance => ({
    node: `n${n}`,
    nodeUp: true,
    nodeAddresses: [],
    port: 80,
    tags: [],
    status,
    meta,
  });

  function setUp(enabled: boolean, servicesMax = 10) {
    const clock = new ManualClock();
    const inner = new MemoryCatalog();
    const catalog = new DampedCatalog(inner, clock, { ...dampingDefaults, enabled }, servicesMax);
    const changes: CatalogChange[] = [];
    catalog.onChange((change) => changes.push(change));
    const damped = async (name = "web") =>
      ((await catalog.service(name, "dc1")) ?? []).flatMap(({ node, damped }) => (damped ? [node] : []));
    const flap = (times: number, meta = {}, name = "web") => {
      for (let i = 0; i < times; i++) {
        inner.setService(name, [instance(1, "critical", meta), instance(2, "passing", meta)]);
        inner.setService(name, [instance(1, "passing", meta), instance(2, "passing", meta)]);
      }
    };
    return { clock, inner, catalog, changes, damped, flap };
  }

  test("marks only the flapping instance, and announces the service when the suppression ends", async () => {
    const { clock, inner, changes, damped, flap } = setUp(true);
    inner.setService("web", [instance(1, "passing"), instance(2, "passing")]);
    flap(3);
    expect(await damped()).toEqual(["n1"]);
    changes.length = 0;
    await clock.advance(119_000);
    expect(await damped()).toEqual(["n1"]);
    expect(changes).toEqual([]);
    await clock.advance(2000);
    expect(changes).toEqual([{ kind: "service", name: "web" }]);
    expect(await damped()).toEqual([]);
  });

  test("counts an instance that is repeatedly registered and removed as flapping", async () => {
    const { inner, damped } = setUp(true);
    for (let i = 0; i < 3; i++) {
      inner.setService("web", [instance(1, "passing")]);
      inner.setService("web", undefined);
    }
    inner.setService("web", [instance(1, "passing")]);
    expect(await damped()).toEqual(["n1"]);
  });

  test("is disabled unless enabled for all services or by the service's metadata", async () => {
    const off = setUp(false);
    off.flap(9);
    expect(await off.damped()).toEqual([]);
    off.flap(9, { "heddle-flap-damping": "1" });
    expect(await off.damped()).toEqual(["n1"]);
    const on = setUp(true);
    on.flap(9, { "heddle-flap-damping": "0" });
    expect(await on.damped()).toEqual([]);
  });

  test("drops the service unchanged for longest when there are too many", async () => {
    const { damped, flap } = setUp(true, 2);
    for (const name of ["a", "b", "c"]) flap(4, {}, name);
    expect([await damped("a"), await damped("b"), await damped("c")]).toEqual([[], ["n1"], ["n1"]]);
  });
});
