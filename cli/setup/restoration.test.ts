import { expect, test } from "vitest";
import type { Machine } from "./plan.ts";
import {
  assertNoRestorePending,
  assertRestorable,
  type Backup,
  planRestore,
  withBackup,
} from "./restoration.ts";
import { Settings } from "./settings.ts";

const backup: Backup = {
  file: "b.snapshot",
  at: "2026-01-01T00:00:00.000Z",
  revision: 7,
  datacenter: "dc1",
  nodes: ["a"],
  acl: "deny",
};
const later = { ...backup, revision: 8 };
const settingsOf = (text: string) => new Settings("heddle.yaml", text);
const fresh: Machine = {
  settings: settingsOf(""),
  dataDir: "/data",
  runDir: "/run",
  status: undefined,
  hasNewerSettings: false,
  hasStore: false,
  hasJournal: false,
  certified: undefined,
  hasAdminToken: false,
  hasBackup: true,
  roles: [],
  units: {},
};
const begun = { ...fresh, settings: withBackup(fresh.settings, backup) };
const kinds = (machine: Machine) =>
  planRestore(machine, begun.settings, backup, true).map(({ kind }) => kind);

test("planRestore() writes the settings, then the store, and only then starts a unit", () => {
  expect(kinds(fresh)).toEqual(["settings", "store", "enable", "enable"]);
  expect(kinds(begun)).toEqual(["store", "enable", "enable"]);
  expect(kinds({ ...begun, hasStore: true })).toEqual(["enable", "enable"]);
});

test("assertRestorable() accepts a store only if the same backup has brought it", () => {
  const restored = { ...begun, hasStore: true };
  assertRestorable(restored, backup);
  expect(() => assertRestorable(restored, later)).toThrow("already has a fabric");
  const founded = { ...restored, settings: fresh.settings.with("init", {}) };
  expect(() => assertRestorable(founded, backup)).toThrow("already has a fabric");
  expect(() => assertRestorable({ ...fresh, hasJournal: true }, backup)).toThrow("already has a fabric");
});

test("a restore that was killed before the store continues with any backup, but not as a new fabric", () => {
  expect(() => assertNoRestorePending(begun)).toThrow("run `heddle init --restore FILE` again");
  assertRestorable(begun, later);
  const restored = { ...begun, hasStore: true, settings: withBackup(begun.settings, later) };
  assertNoRestorePending(restored);
  assertRestorable(restored, later);
  expect(() => assertRestorable(restored, backup)).toThrow("already has a fabric");
});

test("withBackup() takes the datacenter and ACLs from the backup, and keeps the operator's values", () => {
  const values = (text: string, facts: Partial<Backup>) => {
    const settings = withBackup(settingsOf(text), { ...backup, ...facts });
    return [settings.value("datacenter"), settings.value("acl")];
  };
  expect(values("", {})).toEqual([undefined, "deny"]);
  expect(values("", { datacenter: "east", acl: "off" })).toEqual(["east", undefined]);
  expect(values("", { acl: "allow" })).toEqual([undefined, "allow"]);
  expect(values("datacenter: west\nacl: allow\n", { datacenter: "east" })).toEqual(["west", "allow"]);
});
