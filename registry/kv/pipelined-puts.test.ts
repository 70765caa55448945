/** Concurrent writes of one key through the registry's writer, over a store that takes 200 ms for everything. */
import { expect, onTestFinished, test } from "vitest";
import { MemoryStore, type RangeOptions, type Txn } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { nodeRecord } from "../../test/fixtures/api.ts";
import { Registry } from "../registry.ts";
import { RegistryWriter } from "../registry-writer.ts";
import type { KvPutOptions } from "../writes.ts";

const roundTripMs = 200;

async function open(jitterMs = () => 0) {
  const clock = new ManualClock();
  let isDistant = false;
  const stored: string[] = [];
  class DistantStore extends MemoryStore {
    override async txn(txn: Txn) {
      if (isDistant) await clock.sleep(roundTripMs + jitterMs());
      return super.txn(txn);
    }
    override async range(prefix: string, options?: RangeOptions) {
      if (isDistant) await clock.sleep(roundTripMs);
      return super.range(prefix, options);
    }
  }
  const store = new DistantStore({ clock });
  const registry = await Registry.open({ store, clock, datacenter: "dc1", shared: true });
  onTestFinished(() => registry.close());
  const writer = new RegistryWriter({ store, registry, clock });
  await writer.upsertNode(nodeRecord("n1"));
  const spec = { name: "", node: "n1", behavior: "release", lockDelayMs: 0, ttl: "", ttlMs: 0 } as const;
  const session = await writer.createSession({ ...spec, nodeChecks: [], serviceChecks: [] });
  registry.onChange(() => void stored.push(Buffer.from(registry.kv("key")?.value ?? []).toString()));
  isDistant = true;
  await clock.advance(10_000);
  /** Starts all writes at once. Returns which of them have succeeded, and the time until the last one ended. */
  const putAll = async (options: readonly KvPutOptions[], textOf = (at: number) => `${at}`) => {
    const startMs = clock.monotonicMs();
    const writes = options.map((each, at) => writer.kvPut("key", Buffer.from(textOf(at)), each));
    const ended = Promise.all(writes).then((results) => ({
      succeeded: results.map(({ succeeded }) => succeeded),
      tookMs: clock.monotonicMs() - startMs,
    }));
    await clock.advance(20_000);
    return ended;
  };
  return { registry, session, putAll, stored };
}

const twenty: readonly KvPutOptions[] = Array(20).fill({});
const numbers = twenty.map((_, at) => `${at}`);

test("twenty writes of one key take less than two round trips, and each is a change of its own", async () => {
  const { putAll, stored } = await open();
  const { succeeded, tookMs } = await putAll(twenty);
  expect([succeeded.every(Boolean), stored]).toEqual([true, numbers]);
  expect(tookMs).toBeLessThan(400);
});

test("writes that arrive in another order are each stored once", async () => {
  let sent = 0;
  const { putAll, stored } = await open(() => (sent++ * 7) % 30);
  expect((await putAll(twenty)).succeeded.every(Boolean)).toBe(true);
  expect(stored.toSorted()).toEqual(numbers.toSorted());
});

test("a lock that is taken between the writes stays", async () => {
  const { registry, session, putAll, stored } = await open();
  await putAll([{}], () => "first");
  const { succeeded } = await putAll([{ acquire: session }, ...twenty]);
  expect([succeeded.every(Boolean), stored.length]).toEqual([true, 22]);
  expect(registry.kv("key")).toMatchObject({ session, lockIndex: 1 });
});

test("writes of the same value change the key once", async () => {
  const { putAll, stored } = await open();
  await putAll(twenty, () => "same");
  expect(stored).toEqual(["same"]);
});

test("a write whose rights have changed fails alone", async () => {
  const { putAll, stored } = await open();
  const revoked = { onlyIf: [{ key: "token", modRevision: 1 }] };
  const valid = { onlyIf: [{ key: "token", modRevision: 0 }] };
  expect((await putAll([{}, revoked, valid, {}])).succeeded).toEqual([true, false, true, true]);
  expect(stored).toEqual(["0", "2", "3"]);
});
