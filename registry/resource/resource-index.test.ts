/** Compares discovery with a check of every instance, and verifies that topics change with every answer. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { parseIp } from "../../base/addr/index.ts";
import { systemClock } from "../../base/clock/index.ts";
import { MemoryStore } from "../../store/index.ts";
import { service } from "../../test/control/fabric.ts";
import { defaultAgentLimits } from "../agent/definition.ts";
import { planService } from "../catalog/plan-registration.ts";
import { Registry } from "../registry.ts";
import { RegistryWriter } from "../registry-writer.ts";
import { isResourcePath, providesMeta, readProvides } from "./resource-paths.ts";

async function open() {
  const store = new MemoryStore();
  const registry = await Registry.open({ store, clock: systemClock, datacenter: "dc1" });
  const writer = new RegistryWriter({ store, registry, clock: systemClock });
  const node = {
    name: "n1",
    id: "i",
    address: parseIp("192.0.2.1"),
    datacenter: "dc1",
    meta: {},
    taggedAddresses: {},
  };
  await writer.upsertNode(node);
  return { registry, writer };
}

const path = fc
  .array(fc.constantFrom("a", "b", "1", "10"), { minLength: 1, maxLength: 3 })
  .map((segments) => `/${segments.join("/")}`);
const paths = fc.array(path, { maxLength: 3 });

describe("discovery", () => {
  test("finds a service by a resource that it provides, or by a path above it", async () => {
    const { registry, writer } = await open();
    await writer.registerService(service("n1", "print", { meta: { [providesMeta]: "/printer/a4" } }));
    const find = (path: string) => registry.providersOf([path]).map((each) => each.service.id);
    expect(find("/printer/a4")).toEqual(["print"]);
    expect(find("/printer")).toEqual(["print"]);
    expect(find("/scanner")).toEqual([]);
    await registry.close();
  });

  test("returns exactly the instances with a path below each need, compared by segment", async () => {
    const step = fc.record({
      id: fc.constantFrom("s1", "s2", "s3"),
      provides: fc.option(paths, { nil: undefined }),
    });
    const needs = fc.array(fc.array(path, { minLength: 1, maxLength: 3 }), { minLength: 1, maxLength: 5 });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 12 }), needs, async (steps, queried) => {
        const { registry, writer } = await open();
        const model = new Map<string, readonly string[]>();
        for (const { id, provides } of steps) {
          const before = queried.map((need) => registry.providersOf(need).map((one) => one.service));
          const topics = queried.map((need) =>
            need.map((each) => ({ kind: "resource", path: each }) as const),
          );
          const indexes = topics.map((each) => each.map((topic) => registry.indexOf(topic)));
          if (provides) {
            await writer.registerService(service("n1", id, { meta: { [providesMeta]: provides.join(" ") } }));
            model.set(id, provides);
          } else {
            await writer.deregisterService("n1", id);
            model.delete(id);
          }
          for (const [at, need] of queried.entries()) {
            const expected = [...model].filter(([, provided]) =>
              need.every((one) => provided.some((each) => `${each}/`.startsWith(`${one}/`))),
            );
            const found = registry.providersOf(need).map((one) => one.service);
            expect(found.map((one) => one.id)).toEqual(expected.map(([name]) => name).toSorted());
            if (JSON.stringify(found) === JSON.stringify(before[at])) continue;
            // Readers that wait for any of the needs are notified.
            for (const [which, topic] of (topics[at] ?? []).entries())
              expect(registry.indexOf(topic)).toBeGreaterThan(indexes[at]?.[which] ?? 0);
          }
        }
        await registry.close();
      }),
      { numRuns: 60 },
    );
  });
});

describe("paths", () => {
  test.each(["/a", "/cluster/1", "/a.b/c-d/ü"])("accept %s", (text) =>
    expect(isResourcePath(text)).toBe(true),
  );
  test.each(["", "/", "a", "/a/", "//a", "/a//b", "/a b", `/${"a/".repeat(16)}b`, `/${"x".repeat(255)}`])(
    "reject %j",
    (text) => expect(isResourcePath(text)).toBe(false),
  );

  test("are rejected with an explanation at registration", () => {
    const meta = { [providesMeta]: "/a nonsense" };
    expect(() => planService("n1", { name: "web", meta }, defaultAgentLimits)).toThrow(
      expect.objectContaining({ code: "REGISTRY_INVALID", message: expect.stringContaining("nonsense") }),
    );
    expect(readProvides("  /a\t/b /a ")).toEqual(["/a", "/b"]);
  });
});
