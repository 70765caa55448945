import { expect, onTestFinished, test, vi } from "vitest";
import { systemClock as clock } from "../../base/clock/index.ts";
import { FabricLevel } from "../../daemon/server/fabric-level.ts";
import { gatheringMark } from "../../ipam/index.ts";
import { MemoryStore } from "../../store/index.ts";
import { worded } from "../../test/fixtures/worded.ts";
import { upgradeBackend } from "./finish.ts";
import { type Host, upgradeProblems } from "./old-hosts.ts";

const oldNode: Host = { role: "node", name: "h1", version: "0.10.0", isRunning: true };
const oldServer: Host = { ...oldNode, role: "server", name: "s2" };

async function fabric(...hosts: readonly Host[]) {
  const store = new MemoryStore({ clock });
  const level = await FabricLevel.open(store, clock);
  onTestFinished(() => level.close());
  const migration = { plan: async () => ["Close 2 networks."], apply: vi.fn(async () => undefined) };
  const registry = { barrier: async () => undefined } as never;
  const options = { level, store, registry, hosts: () => hosts, migrations: [migration], dataDir: "/none" };
  return { ...upgradeBackend(options), store, apply: migration.apply };
}

test("the plan lists the migrations without running them, and the finish runs them once", async () => {
  const { plan, finish, apply } = await fabric({ ...oldNode, version: "0.11.0" });
  expect(await plan()).toMatchObject({ state: "unfinished", oldHosts: [], changes: ["Close 2 networks."] });
  expect(apply).not.toHaveBeenCalled();
  for (const _ of [1, 2]) expect(await finish()).toMatchObject({ state: "finished", changes: [] });
  expect(apply).toHaveBeenCalledOnce();
});

test.each([
  [[oldNode], "node h1 (0.10.0); install 0.11.0 there"],
  [[{ ...oldNode, version: "" }], "node h1 (an earlier release)"],
  [[oldServer, oldNode], "server s2 (0.10.0) and node h1 (0.10.0)"],
  [[{ ...oldServer, isRunning: false }], "or remove a retired server with `heddle forget NAME`"],
])("the finish is refused beside %j, and writes nothing", async (hosts, words) => {
  const { plan, finish, store } = await fabric(...hosts);
  expect((await plan()).obstacle).toContain(words);
  await expect(finish()).rejects.toThrow(words);
  expect((await store.range("")).items).toEqual([]);
});

test("a node that is down does not delay the finish", async () => {
  const { finish } = await fabric({ ...oldNode, isRunning: false });
  expect(await finish()).toMatchObject({ state: "finished", oldHosts: [{ name: "h1" }] });
});

test("the finish is refused during a recovery, in which the releases of the nodes are unknown", async () => {
  const { finish, store } = await fabric();
  await store.txn({ success: [{ op: "put", ...gatheringMark(0) }] });
  await expect(finish()).rejects.toThrow("a recovery is running");
});

test("a finish whose migration has failed is reported, and can be repeated", async () => {
  const { plan, finish, apply } = await fabric();
  apply.mockRejectedValueOnce(new Error("the disk is full"));
  await expect(finish()).rejects.toThrow("the disk is full");
  const { state, changes } = await plan();
  expect(changes).toHaveLength(1);
  expect(upgradeProblems(state, [], []).map(worded)).toMatchObject([
    { fix: expect.stringMatching(/upgrade finish.* again/) },
  ]);
  expect(await finish()).toMatchObject({ state: "finished" });
});

test("the default backup does not go into a pod that has no store", async () => {
  const { plan } = await fabric();
  expect((await plan()).backupDirectory).toBe("/none");
  vi.stubEnv("KUBERNETES_SERVICE_HOST", "10.96.0.1");
  onTestFinished(() => void vi.unstubAllEnvs());
  expect((await plan()).backupDirectory).toBeUndefined();
});

test("an unfinished upgrade is a problem only when no host is old", () => {
  expect(upgradeProblems("unfinished", [oldNode], [])).toEqual([]);
  expect(upgradeProblems("unfinished", [], [])).toMatchObject([{ code: "upgrade-unfinished" }]);
  expect(upgradeProblems("finished", [], [])).toEqual([]);
  expect(upgradeProblems("finished", [], [oldNode])).toMatchObject([{ code: "release-too-old" }]);
});
