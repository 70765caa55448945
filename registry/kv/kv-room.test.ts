import { expect, test } from "vitest";
import { MemoryStore } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { Registry } from "../registry.ts";
import { RegistryWriter } from "../registry-writer.ts";
import { kvTotalBytesMax } from "./kv-writer.ts";

test("at the limit of all keys, puts and transactions may only replace values by no larger ones", async () => {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  const registry = await Registry.open({ store, clock, datacenter: "dc1" });
  const writer = new RegistryWriter({ store, registry, clock });
  const { kvUse } = registry;
  await writer.kvPut("a", Buffer.alloc(100));
  const otherBytes = kvTotalBytesMax - kvUse.bytes;
  Object.defineProperty(registry, "kvUse", { get: () => ({ bytes: otherBytes + kvUse.bytes }) });

  const full = { code: "REGISTRY_LIMIT", details: { limit: "kvTotalBytesMax" } };
  const set = {
    kind: "kv",
    verb: "set",
    key: "b",
    value: Buffer.alloc(1),
    flags: 0n,
    index: 0,
    session: "",
  } as const;
  await expect(writer.kvPut("a", Buffer.alloc(101))).rejects.toMatchObject(full);
  await expect(writer.txn([set])).rejects.toMatchObject(full);
  await writer.kvPut("a", Buffer.alloc(100, 1));
  await writer.kvDelete("a");
  expect([kvUse.bytes, (await writer.txn([set])).errors]).toEqual([0, []]);
});
