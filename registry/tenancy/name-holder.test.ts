import { expect, onTestFinished, test } from "vitest";
import { Listeners } from "../../base/listeners/index.ts";
import { MemoryStore, RunningTime } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { twoTenants } from "../../test/fixtures/tenancy.ts";
import { heldNameLimits } from "./held-name-limits.ts";
import { NameHolder, readHeldNames } from "./name-holder.ts";

const hourMs = 3600_000;

function open() {
  const clock = new ManualClock();
  const store = new MemoryStore();
  const services = new Map<string, readonly string[]>();
  const changes = new Listeners<[never]>();
  const registry = {
    tenancy: twoTenants(),
    onChange: (listener: (change: never) => void) => changes.add(listener),
    serviceNames: () => services,
    hasInstance: (name: string) => services.has(name),
  };
  const notify = (...names: string[]) =>
    changes.notify({ topics: new Set(names.map((name) => `service:${name}`)) } as never);
  const settled = () => new Promise((resolve) => setImmediate(resolve));
  let stop = async () => {};
  const restart = async () => {
    await stop();
    const ages = new RunningTime(store, clock);
    const onFailure = (error: unknown) => expect.unreachable(String(error));
    const saving = ages.keep(onFailure);
    const holder = new NameHolder({ store, registry, clock, ages, onFailure } as never);
    stop = async () => void (await Promise.all([saving.close(), holder.close()]));
    await settled();
  };
  onTestFinished(() => stop());
  return {
    clock,
    registry,
    notify,
    restart,
    stop: () => stop(),
    set(names: readonly string[], exists: boolean) {
      for (const name of names) exists ? services.set(name, []) : services.delete(name);
      notify(...names);
    },
    async run(hours: number) {
      for (let step = 0; step < hours * 6; step++) {
        await clock.advance(hourMs / 6);
        await settled();
      }
    },
    async held() {
      await settled();
      return (await readHeldNames(store)).map(({ name }) => name);
    },
  };
}

test("a tenant holds a name from its first instance until a day after its last one", async () => {
  const { restart, set, run, held } = open();
  await restart();
  set(["physics-db", "db"], true);
  await run(30);
  expect(await held()).toEqual(["physics-db"]);
  set(["physics-db"], false);
  await run(24);
  expect(await held()).toEqual(["physics-db"]);
  await run(2);
  expect(await held()).toEqual([]);
});

test("an instance that comes and goes at once begins the holding time again", async () => {
  const { restart, set, run, held } = open();
  await restart();
  for (let turn = 0; turn < 2; turn++) {
    set(["physics-db"], true);
    set(["physics-db"], false);
    await run(20);
    expect(await held()).toEqual(["physics-db"]);
  }
});

test("the holding time outlasts a restart, and the time without a server does not count", async () => {
  const { restart, stop, set, run, held } = open();
  set(["physics-db"], true);
  await restart();
  set(["physics-db"], false);
  await run(12);
  await stop();
  await run(48);
  await restart();
  await run(11);
  expect(await held()).toEqual(["physics-db"]);
  await run(5);
  expect(await held()).toEqual([]);
});

test("a successor inherits no name", async () => {
  const { restart, registry, notify, set, held } = open();
  set(["physics-db"], true);
  await restart();
  set(["physics-db"], false);
  registry.tenancy = twoTenants(["physics"], 2);
  notify();
  expect(await held()).toEqual([]);
});

test("a tenant beyond its limit loses its own oldest names", async () => {
  const { restart, set, held } = open();
  await restart();
  const many = Array.from({ length: heldNameLimits.unusedNamesMax }, (_, at) => `physics-job${at}`);
  set(["physics-kept"], true);
  for (const names of [["genomics-db", "physics-old"], many]) {
    set(names, true);
    set(names, false);
    await held();
  }
  await expect.poll(held).toEqual(["genomics-db", "physics-kept", ...many].sort());
});
