/** Counts the work that many readers of one change cause, through the API's handler. */
import { text } from "node:stream/consumers";
import { setImmediate } from "node:timers/promises";
import { describe, expect, test, vi } from "vitest";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { firstToken, startApi, until } from "../../test/fixtures/api.ts";
import { type ApiRequest, type ApiResponse, type ByteStream, isByteStream } from "../http/request.ts";
import { fanoutLimits } from "./limits.ts";
import { turn } from "./turns.ts";

async function bodyText({ body }: ApiResponse): Promise<string> {
  return isByteStream(body) ? text(body) : Buffer.from(body).toString();
}

function times<T>(count: number, make: (at: number) => T): T[] {
  return Array.from({ length: count }, (_, at) => make(at));
}

async function start(options: { readonly acl?: "deny" } = {}) {
  const clock = new ManualClock();
  const api = await startApi({ clock, ...options });
  const get = (target: string, more: Partial<ApiRequest> = {}) =>
    api.handle({ method: "GET", target, headers: {}, body: new Uint8Array(0), ...more });
  const put = async (target: string, body: object = {}) =>
    JSON.parse(await bodyText(await get(target, { method: "PUT", body: Buffer.from(JSON.stringify(body)) })));
  return {
    ...api,
    clock,
    get,
    put,
    write: (key: string, value = "v") => api.writer.kvPut(key, Buffer.from(value)),
    register: (Node: string, more: object = {}) =>
      put("/v1/catalog/register", { Node, Address: "192.0.2.1", Service: { Service: "web", ...more } }),
    waiting: (count: number) => until(() => api.registry.status().waiters === count),
  };
}

describe("blocking queries for one change", () => {
  test.each([
    ["/v1/health/service/web", "service"],
    ["/v1/catalog/service/web", "service"],
    ["/v1/catalog/services", "serviceNames"],
    ["/v1/catalog/nodes", "nodes"],
    ["/v1/catalog/node/a", "servicesOfNode"],
    ["/v1/health/state/any", "checksInState"],
  ] as const)("of %s read the registry once", async (path, method) => {
    const { get, register, registry, waiting } = await start();
    const polls = times(100, (at) => get(`${path}?index=${registry.index}&wait=${at + 1}s`).then(bodyText));
    await waiting(100);
    const reads = vi.spyOn(registry, method);
    await register("a");
    const texts = new Set(await Promise.all(polls));
    expect(reads).toHaveBeenCalledTimes(1);
    expect([...texts]).toEqual([await bodyText(await get(path))]);
  });

  test("are answered in turns, and share an answer while the list keeps changing", async () => {
    const { get, write, registry, waiting } = await start();
    let answered = 0;
    const polls = times(1500, () => get(`/v1/kv/?keys&index=${registry.index}`).then(() => answered++));
    await waiting(1500);
    const reads = vi.spyOn(registry, "kvKeys");
    await write("first");
    await until(() => answered > 0);
    expect(answered).toBeLessThanOrEqual(fanoutLimits.turnStepsMax);
    await write("second");
    await Promise.all(polls);
    expect(reads).toHaveBeenCalledTimes(1);
    expect(await bodyText(await get("/v1/kv/?keys"))).toBe('["first","second"]');
  });

  test("get their own answers for other parameters and other locations", async () => {
    const { get, register } = await start();
    await register("a", { Tags: ["blue"] });
    await register("b");
    const nodes = async (query: string, node = "n1") => {
      const found = JSON.parse(
        await bodyText(await get(`/v1/catalog/service/web?index=1&${query}`, { node })),
      );
      return (found as { Node: string }[]).map(({ Node }) => Node).join("");
    };
    const targets = [nodes(""), nodes("tag=blue"), nodes("near=_agent", "a"), nodes("near=_agent", "b")];
    expect(await Promise.all(targets)).toEqual(["ab", "a", "ab", "ba"]);
  });

  test("of 100 tokens with different rules that see the same read the registry once", async () => {
    const { get, put, registry, waiting, handle } = await start({ acl: "deny" });
    const root = `?token=${await firstToken({ handle })}`;
    const tokens: { SecretID: string }[] = [];
    for (const ServiceName of times(100, (at) => `app-${at}`))
      tokens.push(await put(`/v1/acl/token${root}`, { ServiceIdentities: [{ ServiceName }] }));
    const polls = tokens.map(({ SecretID }) =>
      get(`/v1/health/service/web?index=${registry.index}&token=${SecretID}`),
    );
    await waiting(100);
    const reads = vi.spyOn(registry, "service");
    await put(`/v1/catalog/register${root}`, {
      Node: "a",
      Address: "192.0.2.1",
      Service: { Service: "web" },
    });
    const texts = await Promise.all((await Promise.all(polls)).map(bodyText));
    expect(reads).toHaveBeenCalledTimes(1);
    expect(texts.map((each) => JSON.parse(each).length)).toEqual(times(100, () => 1));
  });

  test("share answers and events between tokens only if they see the same", async () => {
    const { get, put, write, registry, waiting, handle } = await start({ acl: "deny" });
    const root = `?token=${await firstToken({ handle })}`;
    for (const Name of ["a", "b"])
      await put(`/v1/acl/policy${root}`, { Name, Rules: `key "${Name}" { policy = "read" }` });
    const tokens: { SecretID: string; AccessorID: string }[] = [];
    for (const Name of ["a", "b", "a", "a"])
      tokens.push(await put(`/v1/acl/token${root}`, { Policies: [{ Name }] }));
    const byAll = (target: string) =>
      Promise.all(tokens.map(({ SecretID }) => get(`${target}token=${SecretID}`)));
    const polls = byAll(`/v1/kv/?keys&index=${registry.index}&`);
    await waiting(4);
    await get(`/v1/acl/token/${tokens.pop()?.AccessorID}${root}`, { method: "DELETE" });
    const before = registry.index;
    const reads = vi.spyOn(registry, "kvKeys");
    await write("a");
    const texts = await Promise.all((await polls).map(bodyText));
    expect(texts).toEqual(['["a"]', "[]", '["a"]', expect.stringContaining("ACL not found")]);
    expect(reads).toHaveBeenCalledTimes(2);

    const shown = await Promise.all((await byAll("/v1/heddle/acl/rights?")).map(bodyText));
    expect(shown.map((each) => JSON.parse(each).accessor)).toEqual(
      tokens.map(({ AccessorID }) => AccessorID),
    );

    await write("b");
    for (const query of ["", `since=${before}&`]) {
      const events = await Promise.all((await byAll(`/v1/heddle/watch/kv/?${query}`)).map(firstEvents));
      expect(events.map((bytes) => String(bytes).match(/(?<="key":")\w/g))).toEqual([["a"], ["b"], ["a"]]);
    }
  });
});

/** Returns the part that follows `retry`, and ends the stream. */
async function firstEvents({ body }: ApiResponse): Promise<Uint8Array> {
  const parts = (body as ByteStream)[Symbol.asyncIterator]();
  await parts.next();
  const { value } = await parts.next();
  await parts.return?.();
  return value;
}

describe("event streams", () => {
  test("share the bytes of a change and of the initial state, and get a change in turns", async () => {
    const { get, write } = await start();
    const streams = await Promise.all(times(1500, () => get("/v1/heddle/watch/kv/?since=now")));
    let served = 0;
    const changes = streams.map((stream) => firstEvents(stream).finally(() => served++));
    await setImmediate();
    await write("a", "x".repeat(20_000));
    await until(() => served > 0);
    expect(served).toBeLessThanOrEqual(fanoutLimits.turnStepsMax);
    expect(new Set(await Promise.all(changes)).size).toBe(1);
    expect(
      new Set(await Promise.all(times(20, () => get("/v1/heddle/watch/kv/").then(firstEvents)))).size,
    ).toBe(1);
  });
});

describe("a long list", () => {
  async function withKeys() {
    const api = await start();
    const keys = times(100, (at) => `ü/${100 + at}`);
    for (const key of keys) await api.write(key, "x".repeat(fanoutLimits.partBytes / 25));
    return { ...api, keys };
  }

  test("reaches Consul's client complete, and is indented like a short one", async () => {
    const { consul, get, keys } = await withKeys();
    expect(await consul.kv.get({ key: "", recurse: true })).toMatchObject(keys.map((Key) => ({ Key })));
    for (const path of ["/v1/kv/?recurse", "/v1/kv/?keys", "/v1/catalog/nodes?", "/v1/session/list?"]) {
      const indented = JSON.stringify(JSON.parse(await bodyText(await get(path))), undefined, 4);
      expect(await bodyText(await get(`${path}&pretty`))).toBe(`${indented}\n`);
    }
  });

  test("is encoded as it is read, once for all readers, at the revision of its start", async () => {
    const { get, registry, writer } = await withKeys();
    let encoded = 0;
    const counted = registry.kvList("").map((entry) => ({
      ...entry,
      get value() {
        encoded++;
        return entry.value;
      },
    }));
    vi.spyOn(registry, "kvList").mockReturnValueOnce(counted);
    const responses = await Promise.all(times(5, () => get("/v1/kv/?recurse")));
    expect(encoded).toBeLessThan(25);
    await writer.kvDeleteTree("");
    for (const each of await Promise.all(responses.map(bodyText))) expect(JSON.parse(each)).toHaveLength(100);
    expect(encoded).toBe(100);
  });
});

describe("/v1/catalog/services", () => {
  test("reads no instances, and wakes for a port only if it is filtered", async () => {
    const { get, register, registry, waiting } = await start();
    await register("a", { Port: 1 });
    const path = `/v1/catalog/services?index=${registry.index}`;
    const plain = get(path);
    const filtered = get(`${path}&filter=ServicePort==2`);
    await waiting(2);
    await register("a", { Port: 2 });
    expect(await bodyText(await filtered)).toBe('{"web":[]}');
    const reads = vi.spyOn(registry, "service");
    await register("a", { Port: 2, Tags: ["blue"] });
    expect(await bodyText(await plain)).toBe('{"web":["blue"]}');
    expect(reads).not.toHaveBeenCalled();
  });
});

describe("a lock", () => {
  async function withLock(readers: number) {
    const api = await start();
    const session = async () => (await api.put("/v1/session/create")).ID as string;
    const holder = await session();
    await api.put(`/v1/kv/lock?acquire=${holder}`);
    const seen: string[] = [];
    const path = `/v1/kv/lock?index=${api.registry.index}`;
    const all = Promise.all(times(readers, async () => seen.push(await bodyText(await api.get(path)))));
    await api.waiting(readers);
    return { ...api, session, holder, seen, all };
  }

  test("is shown free to one of its readers, and with its next holder to the others", async () => {
    const { put, session, holder, seen, all, clock } = await withLock(500);
    const next = await session();
    await put(`/v1/kv/lock?release=${holder}`);
    await until(() => seen.length > 0);
    await put(`/v1/kv/lock?acquire=${next}`);
    await clock.advance(2 * fanoutLimits.lockQuietMs);
    await all;
    expect(seen.filter((each) => each.includes(next))).toHaveLength(499);
  });

  test("that changes all the time answers every reader within lockWakeMaxMs", async () => {
    const { write, seen, all, clock } = await withLock(50);
    for (let ms = 0; ms < fanoutLimits.lockWakeMaxMs; ms += 50) {
      await write("lock", `${ms}`);
      await turn("after the readers have queued");
      expect(seen).toEqual([]);
      await clock.advance(50);
    }
    await clock.advance(50);
    expect(await all).toHaveLength(50);
  });

  test("answers a few readers without delay", async () => {
    const { write, all } = await withLock(fanoutLimits.lockReadersMax);
    await write("lock");
    expect(await all).toHaveLength(fanoutLimits.lockReadersMax);
  });

  test("is released while refused contenders still wait for the store", async () => {
    const { put, session, holder, registry } = await withLock(0);
    const other = await session();
    const store = Promise.withResolvers<void>();
    const barrier = vi.spyOn(registry, "barrier").mockReturnValue(store.promise);
    const attempts = times(10, () => put(`/v1/kv/lock?acquire=${other}`));
    await until(() => barrier.mock.calls.length === 10);
    expect(await put(`/v1/kv/lock?release=${holder}`)).toBe(true);
    store.resolve();
    expect(await Promise.all(attempts)).toContain(true);
  });
});
