/** Locks of `heddle lock` over a real API. */
import { expect, onTestFinished, test, vi } from "vitest";
import { FabricError } from "../../base/errors/index.ts";
import { startApi } from "../../test/fixtures/api.ts";
import { KeyLock } from "./key-lock.ts";
import { releaseLock, takeLock } from "./take-lock.ts";

const never = new AbortController().signal;
const key = "locks/backup/.lock";

async function api() {
  const { client } = await startApi();
  const open = async (name: string, limit = 1) => {
    const lock = await KeyLock.open(client, { prefix: "locks/backup", name, limit });
    onTestFinished(() => lock.close().catch(() => undefined));
    return lock;
  };
  return { client, open };
}

test("one session holds the lock, the next one gets it when it is released", async () => {
  const { client, open } = await api();
  const first = await open("a");
  const second = await open("b");
  expect(await first.acquire(never)).toBe(true);
  expect(await second.acquire(never, 50)).toBe(false);
  const waiting = second.acquire(never);
  await first.close();
  expect(await waiting).toBe(true);
  await second.close();
  expect(await client.kvKeys()).toEqual([]);
});

test("a waiter whose read is refused with 429 keeps waiting", async () => {
  const { client, open } = await api();
  const lock = await open("a");
  vi.spyOn(client, "exchange").mockResolvedValueOnce({ status: 429, headers: {}, body: Buffer.from("full") });
  expect(await lock.acquire(never)).toBe(true);
});

test("a lock carries the flags of Consul's locks, also between its release and its deletion", async () => {
  const { client, open } = await api();
  const text = async () => (await client.send("GET", `/v1/kv/${key}`)).body.toString();
  const lock = await open("a");
  expect(await lock.acquire(never)).toBe(true);
  expect(await text()).toContain('"Flags":3304740253564472344');
  vi.spyOn(client, "find").mockResolvedValueOnce(undefined);
  await lock.close();
  expect(await text()).toContain('"Flags":3304740253564472344');
});

test.each([1, 2])("a lock for %i is lost when others end its session", async (limit) => {
  const { client, open } = await api();
  const lock = await open("a", limit);
  expect(await lock.acquire(never)).toBe(true);
  const lost = lock.whenLost();
  const [session] = await client.json<readonly { ID: string }[]>("GET", "/v1/session/list");
  await client.send("PUT", `/v1/session/destroy/${session?.ID}`);
  await lost;
  expect(lock.isLost).toBe(true);
});

test("a waiter outlasts an outage of the API", async () => {
  const { client, open } = await api();
  const lock = await open("a");
  vi.spyOn(client, "exchange").mockRejectedValueOnce(new FabricError("API_UNREACHABLE", "reset"));
  expect(await lock.acquire(never)).toBe(true);
});

test("a waiter opens a new session when its own ends, even if the first attempt fails", async () => {
  const { client, open } = await api();
  const holder = await open("holder");
  await holder.acquire(never);
  const options = { prefix: "locks/backup", name: "waiter", limit: 1 };
  expect(await takeLock(client, options, never, 50)).toBeUndefined();
  const sessions = () => client.json<readonly { ID: string; Name: string }[]>("GET", "/v1/session/list");
  expect(await sessions()).toHaveLength(1);
  const waiting = takeLock(client, options, never);
  const first = await vi.waitUntil(async () => (await sessions()).find(({ Name }) => Name === "waiter"));
  const opening = vi
    .spyOn(KeyLock, "open")
    .mockRejectedValueOnce(new FabricError("API_UNREACHABLE", "reset"));
  await client.send("PUT", `/v1/session/destroy/${first.ID}`);
  await holder.close();
  const lock = await waiting;
  expect([lock?.isLost, opening.mock.calls.length]).toEqual([false, 2]);
  opening.mockRestore();
  await releaseLock(lock);
  expect(await sessions()).toEqual([]);
});

test("a semaphore admits its limit of simultaneous contenders, and leaves no keys", async () => {
  const { client, open } = await api();
  const locks = await Promise.all([..."abcdef"].map((name) => open(name, 3)));
  const holders: KeyLock[] = [];
  const all = Promise.all(locks.map(async (lock) => (await lock.acquire(never)) && holders.push(lock)));
  await vi.waitFor(() => expect(holders).toHaveLength(3));
  const late = await open("late", 3);
  expect(await late.acquire(never, 50)).toBe(false);
  expect(holders).toHaveLength(3);
  for (const lock of [late, ...holders]) await lock.close();
  await all;
  expect(holders).toHaveLength(6);
  await Promise.all(holders.slice(3).map((lock) => lock.close()));
  expect(await client.kvKeys()).toEqual([]);
});

test("a semaphore has the form of Consul's, and drops holders without a session", async () => {
  const { client, open } = await api();
  const flags = "16210313421097356768";
  await client.json("PUT", `/v1/kv/${key}?flags=${flags}`, { Limit: 2, Holders: { dead: true, gone: true } });
  expect(await (await open("a", 2)).acquire(never)).toBe(true);
  const [session] = await client.json<readonly { ID: string }[]>("GET", "/v1/session/list");
  expect(String(await client.kvGet(key))).toBe(`{"Limit":2,"Holders":{"${session?.ID}":true}}`);
  for (const each of [key, `locks/backup/${session?.ID}`])
    expect(String((await client.send("GET", `/v1/kv/${each}`)).body)).toContain(`"Flags":${flags}`);
});

test.each([
  [2, 3, "give -n 2"],
  [2, 1, "the key is a semaphore"],
  [1, 2, "the key is not a semaphore"],
])(
  "a lock for %i refuses a contender with the limit %i, and stays as it is",
  async (limit, other, message) => {
    const { client, open } = await api();
    await (await open("a", limit)).acquire(never);
    const before = await client.json("GET", "/v1/kv/?recurse");
    const wrong = await open("b", other);
    await expect(wrong.acquire(never)).rejects.toThrow(message);
    await wrong.close();
    expect(await client.json("GET", "/v1/kv/?recurse")).toEqual(before);
  },
);
