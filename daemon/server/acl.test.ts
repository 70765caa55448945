import { expect, test } from "vitest";
import { bootstrapKey } from "../../registry/index.ts";
import { MemoryStore } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { type AclMode, aclModeKey, aclSetting } from "./acl.ts";
import { restoreFullBackup } from "./full-backup.ts";
import { isAdopted } from "./shared-settings.ts";

const clock = new ManualClock();

/** Starts the only server of the store, and returns the policy that it enforces. */
async function start(store: MemoryStore, option?: AclMode) {
  const setting = await aclSetting(store, clock, option, () => undefined);
  if (isAdopted(setting, undefined, [])) await setting.adopt();
  setting.close();
  return setting.policy;
}

test("a start without --acl keeps the policy of the fabric, until `off` ends it", async () => {
  const store = new MemoryStore({ clock });
  expect(await start(store)).toBeUndefined();
  for (const policy of ["deny", "allow"] as const) {
    await start(store, policy);
    expect(await start(store)).toBe(policy);
  }
  await start(store, "off");
  expect(await start(store)).toBeUndefined();
});

test.each([
  [{ [bootstrapKey]: "{}", [aclModeKey]: "allow" }, "allow"],
  [{ [bootstrapKey]: "{}", [aclModeKey]: "off" }, undefined],
  [{ [bootstrapKey]: "{}" }, "deny"],
  [{}, undefined],
])("after the restore of %j, a server without --acl enforces %s", async (backup, policy) => {
  const store = new MemoryStore({ clock });
  const records = Object.entries(backup).map(([key, text]) => ({ key, value: Buffer.from(text) }));
  await restoreFullBackup(store, clock, records);
  expect(await start(store)).toBe(policy);
});
