import { expect, onTestFinished, test } from "vitest";
import { pulseKey, pulseLimits, type ServerRecord } from "../../registry/index.ts";
import { levels, MemoryStore, type Store } from "../../store/index.ts";
import { keys, put, unavailable, write } from "../../test/contract/store-subject.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { assertMayServeBeside, FabricLevel } from "./fabric-level.ts";
import type { Migration } from "./migration.ts";

const clock = new ManualClock();

async function open(store: Store): Promise<FabricLevel> {
  const level = await FabricLevel.open(store, clock);
  onTestFinished(() => level.close());
  return level;
}

test("a store without a level admits the previous release until the level is raised, on every server", async () => {
  const store = new MemoryStore({ clock });
  const level = await open(store);
  const other = await open(store);
  const old = { name: "h1", version: "0.10.0" };
  expect([level.state, level.isRaised, level.refusalOf(old)]).toEqual(["unfinished", false, undefined]);
  await level.raise([]);
  await expect.poll(() => other.state).toBe("finished");
  for (const each of [level, other])
    expect(each.refusalOf(old)?.message).toContain('join node "h1": it runs 0.10.0');
});

test("a refused agent is listed until it is upgraded, or has stopped trying", async () => {
  const level = await open(new MemoryStore({ clock }));
  for (const name of ["h1", "h2"]) level.refusalOf({ name, version: "0.9.0" });
  level.refusalOf({ name: "h1", version: "0.11.0" });
  expect(level.refused()).toMatchObject([{ name: "h2", version: "0.9.0" }]);
  await clock.advance(61_000);
  expect(level.refused()).toEqual([]);
});

/** The steps are the seal, the level, two migrations and the end. */
test.each([0, 1, 2, 3, 4])(
  "a finish that is killed after %i steps is completed by the next one",
  async (steps) => {
    const memory = new MemoryStore({ clock });
    let sealedAt: number = levels.previous;
    let left = steps;
    const step = () => (left-- === 0 ? Promise.reject(unavailable) : Promise.resolve());
    const store = {
      range: memory.range.bind(memory),
      watch: memory.watch.bind(memory),
      txn: (txn) => step().then(() => memory.txn(txn)),
      async seal(level) {
        await step();
        sealedAt = level;
      },
    } satisfies Partial<Store> as Store;
    const migrations = ["a", "b"].map(
      (key): Migration => ({
        plan: async () => [],
        apply: async () => void (await write(store, put(key, "new"))),
      }),
    );
    await expect((await open(store)).raise(migrations)).rejects.toBe(unavailable);

    const next = await open(store);
    expect(next.state).toBe(steps < 2 ? "unfinished" : "migrating");
    if ((await keys(memory)).length > 0) expect(sealedAt).toBe(levels.own);
    await next.raise(migrations);
    expect([next.state, sealedAt, await keys(memory)]).toEqual([
      "finished",
      levels.own,
      ["a", "b", "upgrade/level"],
    ]);
  },
);

test("a server refuses to start beside a running server that is older than the previous release", async () => {
  const store = new MemoryStore({ clock });
  await write(store, put(pulseKey("alive"), ""));
  const { id: lease } = await store.grantLease(pulseLimits.pulseTtlMs);
  await write(store, { op: "put", key: pulseKey("stopped"), value: new Uint8Array(), lease });
  async function beside(version: string, pulse?: string) {
    const others = () => [{ name: "s2", version, pulse } as ServerRecord];
    const refusal = assertMayServeBeside(store, clock, others).catch(String);
    for (let step = 0; step < 4; step++) await clock.advance(pulseLimits.pulseTtlMs);
    return refusal;
  }
  expect(await beside("0.9.0", "stopped")).toBeUndefined();
  expect(await beside("0.9.0", "killed")).toBeUndefined();
  expect(await beside("0.10.0", "alive")).toBeUndefined();
  for (const pulse of ["alive", undefined])
    expect(await beside("0.9.0", pulse)).toMatch(/s2 \(0\.9\.0\); stop Heddle on all hosts/);
});
