import { expect, onTestFinished, test } from "vitest";
import type { RegistryReads } from "../../../registry/index.ts";
import { MemoryStore, putRecord } from "../../../store/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { ServerRoster } from "./server-roster.ts";

test("list() names a missing server whose old record has rows without codes", async () => {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  const rows = [{ name: "store", summary: "it is full" }];
  const record = { name: "s2", address: "192.0.2.2:8502", version: "0.6.0", startedAtMs: 1, rows };
  await store.txn({ success: [putRecord("reports/servers/s2", record)] });
  const registry = { servers: () => [], contact: () => ({ following: true }) } as unknown as RegistryReads;
  const roster = await ServerRoster.open({ store, registry, clock });
  onTestFinished(() => roster.close());
  expect(roster.list()).toMatchObject([{ name: "s2", state: "missing" }]);
});
