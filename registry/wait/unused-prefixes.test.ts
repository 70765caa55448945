/** Readers of a prefix without keys: which writes wake them, and how many. */
import { expect, onTestFinished, test } from "vitest";
import { MemoryStore } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { Registry } from "../registry.ts";
import { RegistryWriter } from "../registry-writer.ts";
import { unusedPrefixesMax } from "./unused-prefixes.ts";

async function open(...keys: readonly string[]) {
  const store = new MemoryStore();
  const clock = new ManualClock();
  const registry = await Registry.open({ store, clock, datacenter: "dc1" });
  onTestFinished(() => registry.close());
  const writer = new RegistryWriter({ store, registry, clock });
  const put = (key: string) => writer.kvPut(key, new Uint8Array());
  for (const key of ["first", ...keys]) await put(key);
  const woken: string[] = [];
  const watch = (prefix: string) => {
    const topic = { kind: "kvPrefix", prefix } as const;
    const waiter = {
      topic,
      index: registry.indexOf(topic),
      changed: () => woken.push(prefix),
      ended: () => undefined,
    };
    registry.park(waiter);
    return waiter;
  };
  return { registry, put, watch, woken };
}

test.each([
  ["config/application/", [], "config/shop/x", true],
  ["config/application/", [], "config/application/x", true],
  ["config/application/", [], "elsewhere/x", false],
  ["config/application/", ["config/application/a"], "config/shop/x", false],
  ["config/", [], "elsewhere/x", false],
  ["config", [], "elsewhere", false],
  ["a/b/c/", [], "a/x", true],
  ["a/b/c/", ["a/b/k"], "a/x", false],
  ["a/b/c/", ["a/b/k"], "a/b/x", true],
])("a reader of %s, with the keys %j, wakes for %s: %s", async (prefix, keys, key, wakes) => {
  const { registry, put, watch, woken } = await open(...keys);
  const { topic, index } = watch(prefix);
  const { revision } = await put(key);
  expect([woken, registry.indexOf(topic)]).toEqual(wakes ? [[prefix], revision] : [[], index]);
});

test("a write wakes a limited number of prefixes beside it; the others still wake for their own keys", async () => {
  const { put, watch, woken } = await open();
  for (let node = 0; node < 10_000; node++) watch(`jobs/${node}/`);
  await put("jobs/other/x");
  expect(woken.splice(0)).toHaveLength(unusedPrefixesMax);
  await put("jobs/9999/x");
  expect(woken).toEqual(["jobs/9999/"]);
});

test("readers that leave make room for others", async () => {
  const { registry, put, watch, woken } = await open();
  for (let node = 0; node < unusedPrefixesMax; node++) registry.leave(watch(`jobs/${node}/`));
  watch("jobs/last/");
  await put("jobs/other/x");
  expect(woken).toEqual(["jobs/last/"]);
});
